/**
 * Changes the rows of `$releases`, which hold what `kimberlite deploy` has uploaded. Only that tool sends it. It needs
 * protocol version 5.
 */
export interface StoreRelease {
  readonly type: 'StoreRelease';
  readonly idempotencyId?: never;
  /** The version that the row `head` must have, or 0 if it must not exist. */
  readonly ifHead: number;
  readonly put: readonly { readonly name: string; readonly data: Uint8Array }[];
  readonly remove: readonly string[];
}
