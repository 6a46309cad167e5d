// These limits have their own file, so that a browser bundle of the functions client can leave out `limits.ts`.

/** Characters of a tenant's, table's, column's or index's name. */
export const nameLengthMax = 64;
/** UTF-8 bytes of an idempotency key. */
export const idempotencyIdBytesMax = 128;
