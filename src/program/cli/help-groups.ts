/** The headings under which `balsa --help` lists the commands. */
export const HELP_GROUPS = {
  keys: "Keys:",
  coordination: "Coordination:",
  cluster: "Cluster:",
  recovery: "Data and recovery:",
  nodes: "Running nodes:",
  other: "Other commands:",
} as const;
