/** Whether this is the second click of a double click, which must not repeat a write. */
export const isRepeatedClick = ({ detail }: MouseEvent): boolean => detail > 1;
