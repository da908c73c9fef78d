import { defineEventHandler, getQuery } from "h3";
import { useStorage } from "nitropack/runtime";

export default defineEventHandler(async (event) => {
  const { value } = getQuery(event);
  const storage = useStorage("data");
  if (value !== undefined) await storage.setItem("theme", value);
  return `result(${await storage.getItem("theme")})`;
});
