import { createClient } from "@balsa/client";

export const client = createClient();
