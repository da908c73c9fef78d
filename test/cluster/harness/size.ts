/** Large-data tests run at about a tenth of their size unless `BALSA_FULL_SIZE=1`. */
export const isFullSize = process.env.BALSA_FULL_SIZE === "1";

/** Returns `full` if `BALSA_FULL_SIZE=1`, and `usual` otherwise. */
export const sized = (usual: number, full: number): number => (isFullSize ? full : usual);
