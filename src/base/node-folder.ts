/** The files in a node's folder, which `balsa certs` writes and `--certs` reads. */
export const NODE_FOLDER = {
  ca: "ca.crt",
  cert: "node.crt",
  key: "node.key",
  password: "admin-password",
} as const;
