export default {
  compatibilityDate: "2025-10-01",
  storage: { data: { driver: "@balsa/client/unstorage", base: "data" } },
};
