/** What a connection logs in with. A refresh produces a new object. */
export interface Credential {
  /** Returns the fields to add to the hello. It is a function so that inspecting a client does not show the token. */
  readonly reveal: () => { readonly token?: string };
  /** How often the identity that the tokens name has changed. Each identity needs its own session. */
  readonly identityChanges: number;
}

/** Supplies a session's tokens. Give the session a `tick` after each change. */
export interface Credentials {
  /** Whether calls without a timeout keep waiting, instead of failing, when `request` reports a problem. */
  readonly keepsCalls?: boolean;
  /** Null while there is no usable token. The session does not dial then. */
  current(): Credential | null;
  /** Asks for a token because work is waiting. Returns why there is none, or null if it is worth waiting. */
  request(): string | null;
  /** Whether the problem that `request` reports is a failure to get a token, rather than a node's refusal of one. */
  isProblemTemporary?(): boolean;
  accepted(credential: Credential): void;
  refused(credential: Credential, reason: string): void;
}
