/**
 * A revocation that is copied from another cluster. Times are microseconds since 1970. If `expiresAt` is null, it never
 * expires.
 */
export type CarriedEntry<Kind> = readonly [kind: Kind, name: string, at: number, expiresAt: number | null];

/**
 * Adds the ids that another cluster has issued and the tokens that it has revoked. `kimberlite export` writes it. It
 * never lowers a counter, a time or an expiry, so repeating it is harmless. It needs protocol version 6.
 */
export interface CarryOver {
  readonly type: 'CarryOver';
  readonly idempotencyId?: never;
  /**
   * The tenant that the entries belong to: subjects in `revocations` are revoked only for this tenant. With 0, they are
   * revoked for the whole cluster.
   */
  readonly tenantId: number;
  /** Each table generates ids above its `lastId`, even if it is created later. */
  readonly lastIds: readonly (readonly [table: string, lastId: number])[];
  /** Rows of `$signOuts`. */
  readonly signOuts: readonly CarriedEntry<'subject' | 'session' | 'tenant'>[];
  /** Rows of `$revocations`. */
  readonly revocations: readonly CarriedEntry<'tokenId' | 'subject' | 'subjectHash'>[];
}
