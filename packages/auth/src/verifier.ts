import type { KeyObject } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Caller, err, ok, type Result } from '@kimberlite/base';
import { decodeProtectedHeader } from 'jose/decode/protected_header';
import * as errors from 'jose/errors';
import { decodeJwt } from 'jose/jwt/decode';
import { jwtVerify } from 'jose/jwt/verify';
import { algorithms, algorithmsOf, supportedKeys } from './algorithms.ts';
import { type ClaimMapping, GrantReader } from './claim-mapping.ts';
import { findClaim, parseClaims, withSignIn } from './claims.ts';
import { KeyUsage } from './key-usage.ts';
import { fingerprintOf } from './keys.ts';
import type { ProviderKeys } from './provider-keys.ts';
import { quote } from './quote.ts';

export type { RoleRule, TenantRule } from './claim-mapping.ts';
export { readUnverifiedHolder, readUnverifiedSubject, withUnverifiedSignIn } from './claims.ts';
export type { TokenUse } from './key-usage.ts';
export { fingerprintOf, parsePublicKeys } from './keys.ts';
export { type FetchedKeys, ProviderKeys } from './provider-keys.ts';

/** An identity provider. Its keys and its mapping apply to the tokens that name its issuer, and to no others. */
export interface Provider extends ClaimMapping {
  readonly issuer: string;
  readonly keys: ProviderKeys;
  /** @default 'aud' */
  readonly audienceClaim?: string | undefined;
}

export interface VerifierOptions {
  readonly cluster: string;
  /** The trusted public keys. Read for each token, so that they can rotate. */
  readonly keys: () => readonly KeyObject[];
  /** If set, every token must name this audience or the cluster's id. */
  readonly audience: string | undefined;
  readonly provider: Provider | undefined;
}

export interface VerifiedToken {
  readonly caller: Caller;
  /**
   * True if the node derived the role and tenant through its configured `ClaimMapping`. The client then cannot read
   * them from the token.
   */
  readonly isMapped: boolean;
  /**
   * Returns why the token has stopped being valid, or null. Revocation is checked against the replicated state instead.
   */
  readonly lapsed: (expiry?: 'ignore-expiry') => string | null;
}

export interface TokenRefusal {
  /** `auth-unavailable` says nothing about the token, so the client may retry. */
  readonly code: 'unauthenticated' | 'auth-unavailable';
  readonly message: string;
  /** The holder of the refused token. Present only if the signature was valid. */
  readonly caller?: Caller;
}

/** Allows for an issuer whose clock is ahead when checking `nbf` and `iat`. Expiry is checked without tolerance. */
const clockToleranceSeconds = 60;
/**
 * If a token's issue time is in the future by at most this much, the login waits for it. Otherwise the login fails.
 * Within `clockToleranceSeconds` the code is `auth-unavailable`, so the client retries.
 */
const issueWaitMaxMs = 500;

/** An open connection's token is checked for every frame, but counts as used only this often. */
const useEveryMs = 500;

const verifyOptions = { algorithms: [...algorithms], clockTolerance: clockToleranceSeconds };
const untrusted = "the token is not signed by a key that this node trusts; create it with this cluster's signing key";
const withdrawn = "the identity provider has withdrawn the token's signing key; get a new token";
const timeOf = (ms: number): string => new Date(ms).toISOString();
const refuse = (message: string): Result<never, TokenRefusal> => err({ code: 'unauthenticated', message });

type Verdict = Result<VerifiedToken, TokenRefusal>;

/**
 * The verification rules that differ between tokens signed with the cluster's keys and tokens of an identity provider.
 */
interface Signer {
  readonly grants: GrantReader;
  readonly audienceClaim: string;
  /** Returns why the key is no longer trusted, or null. */
  readonly distrust: (key: KeyObject) => string | null;
}

/** Checks a token's signature, audience, lifetime and claims. */
export class TokenVerifier {
  /**
   * Records the use of `keys`, but not of the provider's keys. A token counts as used at its login, and whenever
   * `lapsed` finds it valid.
   */
  readonly usage = new KeyUsage();
  private readonly options: VerifierOptions;
  private readonly ownSigner: Signer;
  private readonly providerSigner: Signer;

  constructor(options: VerifierOptions) {
    const { keys, provider } = options;
    this.options = options;
    this.ownSigner = {
      grants: new GrantReader({}),
      audienceClaim: 'aud',
      distrust: (key) => (keys().some((known) => fingerprintOf(known) === fingerprintOf(key)) ? null : untrusted),
    };
    this.providerSigner = {
      grants: new GrantReader(provider ?? {}),
      audienceClaim: provider?.audienceClaim ?? 'aud',
      distrust: (key) => (provider?.keys.has(key) ? null : withdrawn),
    };
  }

  /** Never rejects. */
  async verify(token: string): Promise<Verdict> {
    try {
      return await this.check(token);
    } catch (error) {
      if (error instanceof errors.JWTClaimValidationFailed) {
        const found = `it is ${quote(error.payload[error.claim])}, and this node's time is ${Math.floor(Date.now() / 1000)}`;
        return refuse(
          `the token's ${error.claim} claim is invalid or in the future: ${found}; check its issuer's clock`,
        );
      }
      return refuse('the token is not a signed JWT; create one with `kimberlite token create`');
    }
  }

  private async check(token: string): Promise<Verdict> {
    const { provider, keys } = this.options;
    const payload = decodeJwt(token);
    const { alg = '', kid } = decodeProtectedHeader(token);
    if (!algorithms.includes(alg)) {
      return refuse(
        `the token's algorithm is ${quote(alg)}, but it must be signed with a private key; ${supportedKeys}`,
      );
    }
    if (provider !== undefined && payload.iss === provider.issuer) {
      const candidates = await provider.keys.find(kid, alg);
      if (!candidates.ok) return err({ code: 'auth-unavailable', message: candidates.error });
      const key = await signingKeyOf(token, candidates.value);
      if (key !== null) return this.accept(payload, key, this.providerSigner);
      const found = `its key id is ${quote(kid)}, and the provider has ${quote(provider.keys.ids)}`;
      return refuse(
        `the token is not signed by a key of the identity provider: ${found}; get a new one, or check authJwksUrl`,
      );
    }
    const key = await signingKeyOf(
      token,
      keys().filter((known) => algorithmsOf(known).includes(alg)),
    );
    if (key !== null) return this.accept(payload, key, this.ownSigner);
    // A token without an issuer probably comes from `createToken`, so report an untrusted key and not a wrong issuer.
    if (provider === undefined || (payload.iss === undefined && keys().length > 0)) {
      return refuse(
        payload.iss === undefined ? untrusted : `${untrusted}, or set authIssuer to its issuer ${quote(payload.iss)}`,
      );
    }
    return refuse(
      `the token's issuer is ${quote(payload.iss)}, but authIssuer is ${quote(provider.issuer)}; they must match exactly`,
    );
  }

  /** Checks a payload whose signature is valid. */
  private async accept(payload: unknown, key: KeyObject, signer: Signer): Promise<Verdict> {
    const parsed = parseClaims(payload, signer.grants.read(payload));
    if (!parsed.ok) return refuse(`the token has an ${parsed.error}`);
    const caller = withSignIn(parsed.value, payload);
    const isMapped = !signer.grants.isStandard;
    if (isMapped && caller.subject === null) return refuse('the token has no sub claim, which mapped claims require');
    // Revoking a subject covers the tokens issued before then, so a token must not be used before its issue time.
    const earlyMs = caller.issuedAtMs - Date.now();
    if (earlyMs > issueWaitMaxMs) {
      const code = earlyMs > clockToleranceSeconds * 1000 ? 'unauthenticated' : 'auth-unavailable';
      const found = `it is ${timeOf(caller.issuedAtMs)}, and this node's time is ${timeOf(Date.now())}`;
      return err({
        code,
        message: `the token's issue time is in the future: ${found}; check its issuer's clock`,
        caller,
      });
    }
    if (earlyMs > 0) await sleep(earlyMs);
    const lapsed = this.lapseCheck(caller, key, signer);
    const message = this.audienceProblem(payload, signer) ?? lapsed();
    return message === null ? ok({ caller, isMapped, lapsed }) : err({ code: 'unauthenticated', message, caller });
  }

  private lapseCheck({ subject, expiresAtMs }: Caller, key: KeyObject, signer: Signer): VerifiedToken['lapsed'] {
    let usedAtMs = 0;
    return (expiry) => {
      const nowMs = Date.now();
      if (nowMs >= expiresAtMs && expiry !== 'ignore-expiry')
        return `the token expired at ${timeOf(expiresAtMs)}; get a new one`;
      const problem = signer.distrust(key);
      if (problem === null && signer === this.ownSigner && Math.abs(nowMs - usedAtMs) >= useEveryMs) {
        usedAtMs = nowMs;
        this.usage.note(key, subject, expiresAtMs);
      }
      return problem;
    };
  }

  private audienceProblem(payload: unknown, signer: Signer): string | null {
    const { cluster, audience } = this.options;
    const claim = findClaim(payload, signer.audienceClaim);
    if (claim === undefined && audience === undefined) return null;
    if ([claim].flat().some((name) => name === cluster || name === (audience ?? cluster))) return null;
    const found = `its ${signer.audienceClaim} claim is ${quote(claim)}, but must be ${quote(audience ?? cluster)}`;
    const fix = signer === this.ownSigner ? 'create it with that audience' : 'check authAudience and authAudienceClaim';
    return `the token is not meant for this cluster: ${found}; ${fix}`;
  }
}

/** Whether this key signed the token, which may have expired. */
export const isSignedBy = (token: string, key: KeyObject): Promise<boolean> =>
  signingKeyOf(token, [key]).then(
    (found) => found !== null,
    () => false,
  );

async function signingKeyOf(token: string, candidates: readonly KeyObject[]): Promise<KeyObject | null> {
  for (const key of candidates) {
    try {
      await jwtVerify(token, key, verifyOptions);
      return key;
    } catch (error) {
      // An expiry error proves that this key signed the token, because jose checks the signature first. `accept`
      // reports the expiry later, together with the token's holder.
      if (error instanceof errors.JWTExpired) return key;
      if (!(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
    }
  }
  return null;
}
