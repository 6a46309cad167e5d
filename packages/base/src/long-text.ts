/**
 * `decodeUtf8` passes texts of at least `bytesMin` to `decode`. A process may set a native decoder here, which must
 * give the same results. Pure packages cannot name one themselves.
 */
export const longText = {
  bytesMin: Number.POSITIVE_INFINITY,
  decode: (_bytes: Uint8Array, _start: number, _end: number): string | undefined => undefined,
};
