import { testMutants } from "./mutant-tests";

testMutants(import.meta.path);
