/** Returns a proxy of `original` in which `changes` overrides some members. */
export const overriding = <T extends object>(original: T, changes: Partial<T>): T =>
  new Proxy(original, {
    get(_, name) {
      const owner = name in changes ? changes : original;
      const member: unknown = Reflect.get(owner, name, owner);
      return typeof member === "function" ? member.bind(owner) : member;
    },
  });
