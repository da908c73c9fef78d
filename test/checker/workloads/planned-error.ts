/** A handler's failure. Dead letters store the stack, so a real one would change the trace. */
export const plannedError = () => Object.assign(new Error("planned"), { stack: "at handler" });
