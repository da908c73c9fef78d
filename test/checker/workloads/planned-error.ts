/** A handler's failure. Dead letters store the stack, so a real one would change the trace. */
export const plannedError = (ErrorClass: new (message: string) => Error = Error) =>
  Object.assign(new ErrorClass("planned"), { stack: "at handler" });
