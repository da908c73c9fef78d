/** Returns the names of the components in a text of license notices. */
export const noticedNames = (text: string): string[] =>
  text.match(/(?<=^===== )\S+(?= \S+ =====$)/gm) ?? [];
