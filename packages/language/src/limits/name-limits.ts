// Apart from `limits.ts`, which a browser bundle of the functions client then leaves out.

/** Characters of a tenant's, table's, column's or index's name. */
export const nameLengthMax = 64;
/** UTF-8 bytes of an idempotency key. */
export const idempotencyIdBytesMax = 128;
