/** Chooses the caller of one call. */
export interface CallerOptions {
  /**
   * Calls with this user's token, in place of the client's. If the member is present but null, undefined or empty, the
   * call is a visitor's, so a user without a token never gets the client's rights.
   */
  readonly token?: string | null | undefined;
  /** Ignored. TanStack Query passes it to a `mutationFn`, so that a function such as `api.put` can be one. */
  readonly mutationKey?: unknown;
}
