import type { Result } from '@kimberlite/base';
import type { Credentials } from '@kimberlite/host';
import type { Answer } from '@kimberlite/node-base/answers';

/** Credentials that can be checked again while their request runs. */
export interface Identity extends Credentials {
  /** Returns why the login has ended, or null. */
  readonly lapsed?: ((expiry?: 'ignore-expiry') => string | null) | undefined;
}

export type Identified = Result<Identity | undefined, Answer>;

/** The function or route that a request is for. */
export interface Reached {
  readonly tenantId: number;
  readonly isPublic: boolean;
}

/** What a running request holds of its subject's quota. */
export interface Share {
  /** Counts bytes of the body. Returns a refusal if they are too many, or null. */
  readonly reserve: (bytes: number) => Answer | null;
  /** Charges the subject's rate limit for the number of calls in the request, once its body is parsed. */
  readonly counted: (calls: number) => void;
  readonly end: () => void;
}

/** Authenticates the callers of actions and routes, and keeps each within its limits. */
export interface Callers {
  /** An undefined identity means a caller without restrictions. */
  identify(token: string | undefined, address: string): Identified | Promise<Identified>;
  /** Counts a request against its caller's quota until `end` is called on the result. */
  admit(credentials: Credentials | undefined, reached: Reached): Result<Share, Answer>;
  /** Why a caller that was admitted to the tenant has lost its access, or null. Expiry does not count. */
  lapseOf(identity: Identity, tenantId: number, ignoresSignOut?: boolean): string | null;
}
