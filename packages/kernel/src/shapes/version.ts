/** The first protocol version under which a cluster accepts shaped calls. */
export const shapesVersion = 3;
