import { createPublicKey, type KeyObject } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Caller, err, ok, type Result } from '@kimberlite/base';
import { decodeProtectedHeader } from 'jose/decode/protected_header';
import * as errors from 'jose/errors';
import { createRemoteJWKSet, customFetch } from 'jose/jwks/remote';
import { decodeJwt } from 'jose/jwt/decode';
import { jwtVerify, type JWTVerifyGetKey } from 'jose/jwt/verify';
import { algorithms, algorithmsOf, supportedKeys } from './algorithms.ts';
import { parseClaims } from './claims.ts';

export interface VerifierOptions {
  readonly cluster: string;
  /** The trusted public keys. Read for each token, so that they can rotate. */
  readonly keys: () => readonly KeyObject[];
  /** If set, every token must name this audience or the cluster's id. */
  readonly audience: string | undefined;
  /** An identity provider. Its keys verify the tokens that name its issuer, and no others. */
  readonly provider: { readonly jwksUrl: string; readonly issuer: string } | undefined;
}

export interface VerifiedToken {
  readonly caller: Caller;
  /** Returns why the token has stopped being valid, or null. Revocation is checked against the replicated state instead. */
  readonly lapsed: () => string | null;
}

export interface TokenRefusal {
  /** `auth-unavailable` says nothing about the token, so the client may retry. */
  readonly code: 'unauthenticated' | 'auth-unavailable';
  readonly message: string;
  /** Present only if the signature was valid. */
  readonly caller?: Caller;
}

/** Allows for an issuer whose clock is ahead when checking `nbf` and `iat`. Expiry is checked without tolerance. */
const clockToleranceSeconds = 60;
/** The shortest time between two fetches caused by an unknown key id. */
const jwksCooldownMs = 5000;
/** The shortest time between any two fetches, so that callers cannot flood a provider that is failing. */
const jwksRetryMs = 1000;
/** A login waits this long for a token's issue time. Beyond that, the client retries. */
const issueWaitMaxMs = 500;

const verifyOptions = { algorithms: [...algorithms], clockTolerance: clockToleranceSeconds };
const untrusted = "the token is not signed by a key that this node trusts; create it with this cluster's signing key";
const refuse = (message: string): Result<never, TokenRefusal> => err({ code: 'unauthenticated', message });

class ProviderUnavailable extends Error {}

/** Checks a token's signature, audience, lifetime and claims. */
export class TokenVerifier {
  private readonly options: VerifierOptions;
  private readonly providerKeys: JWTVerifyGetKey | undefined;

  constructor(options: VerifierOptions) {
    this.options = options;
    this.providerKeys = options.provider && remoteKeys(options.provider.jwksUrl);
  }

  /** Never rejects. */
  async verify(token: string): Promise<Result<VerifiedToken, TokenRefusal>> {
    try {
      const payload = decodeJwt(token);
      if (this.providerKeys !== undefined && payload.iss === this.options.provider?.issuer) {
        return (await isSigned(token, this.providerKeys)) ? this.accept(payload, null) : refuse(untrusted);
      }
      const { alg = '' } = decodeProtectedHeader(token);
      for (const key of this.options.keys()) {
        if (algorithmsOf(key).includes(alg) && (await isSigned(token, () => key))) return this.accept(payload, key);
      }
      return refuse(untrusted);
    } catch (error) {
      if (error instanceof ProviderUnavailable) return err({ code: 'auth-unavailable', message: error.message });
      if (error instanceof errors.JWTClaimValidationFailed) {
        return refuse(`the token's ${error.claim} claim is invalid or in the future; check its issuer's clock`);
      }
      return refuse('the token is not a signed JWT; create one with `kimberlite token create`');
    }
  }

  /** Checks a payload whose signature is valid. `key` is null for a provider's token. */
  private async accept(
    payload: { readonly aud?: unknown },
    key: KeyObject | null,
  ): Promise<Result<VerifiedToken, TokenRefusal>> {
    const parsed = parseClaims(payload);
    if (!parsed.ok) return refuse(`the token has an ${parsed.error}`);
    const caller = parsed.value;
    // Revoking a subject covers the tokens issued before then, so a token must not be used before its issue time.
    const earlyMs = caller.issuedAtMs - Date.now();
    if (earlyMs > issueWaitMaxMs) {
      const code = earlyMs > clockToleranceSeconds * 1000 ? 'unauthenticated' : 'auth-unavailable';
      return err({ code, message: "the token's issue time is in the future; check its issuer's clock", caller });
    }
    if (earlyMs > 0) await sleep(earlyMs);
    const lapsed = (): string | null => {
      if (Date.now() >= caller.expiresAtMs) {
        return `the token expired at ${new Date(caller.expiresAtMs).toISOString()}; get a new one`;
      }
      const isTrusted = key === null || this.options.keys().some((known) => pemOf(known) === pemOf(key));
      return isTrusted ? null : untrusted;
    };
    const message = this.audienceProblem(payload.aud) ?? lapsed();
    return message === null ? ok({ caller, lapsed }) : err({ code: 'unauthenticated', message, caller });
  }

  private audienceProblem(claim: unknown): string | null {
    const { cluster, audience } = this.options;
    if (claim === undefined && audience === undefined) return null;
    if ([claim].flat().some((name) => name === cluster || name === (audience ?? cluster))) return null;
    return `the token is not meant for this cluster; create it with the audience "${audience ?? cluster}"`;
  }
}

const pems = new WeakMap<KeyObject, string>();

/** For comparing keys. `KeyObject.equals` on different key types makes Node 20 fail its next, unrelated OpenSSL call. */
function pemOf(key: KeyObject): string {
  let pem = pems.get(key);
  if (pem === undefined) {
    pem = key.export({ type: 'spki', format: 'pem' }).toString();
    pems.set(key, pem);
  }
  return pem;
}

async function isSigned(token: string, key: JWTVerifyGetKey): Promise<boolean> {
  try {
    await jwtVerify(token, key, verifyOptions);
    return true;
  } catch (error) {
    // jose checks claims only after the signature. The caller reports the expiry, with the token's holder.
    if (error instanceof errors.JWTExpired) return true;
    if (error instanceof errors.JWSSignatureVerificationFailed || isUnknownKey(error)) return false;
    throw error;
  }
}

const isUnknownKey = (error: unknown): boolean =>
  error instanceof errors.JWKSNoMatchingKey || error instanceof errors.JWKSMultipleMatchingKeys;

function remoteKeys(url: string): JWTVerifyGetKey {
  let fetchedMs = Number.NEGATIVE_INFINITY;
  const keys = createRemoteJWKSet(new URL(url), {
    cooldownDuration: jwksCooldownMs,
    [customFetch]: async (target, init) => {
      if (Math.abs(Date.now() - fetchedMs) < jwksRetryMs) throw new Error('the last attempt has just failed');
      fetchedMs = Date.now();
      return fetch(target, init);
    },
  });
  return (header, token) => {
    const { coolingDown } = keys;
    return keys(header, token).catch((error: Error) => {
      if (!isUnknownKey(error)) {
        const cause = (error.cause as NodeJS.ErrnoException | undefined)?.code ?? error.message;
        throw new ProviderUnavailable(`cannot fetch the identity provider's keys (${cause}); check authJwksUrl`);
      }
      throw coolingDown
        ? new ProviderUnavailable("the token's key id is unknown; the keys will be fetched again")
        : error;
    });
  };
}

/** Parses a file of PEM public keys. The error completes a sentence that starts with the file's name. */
export function parsePublicKeys(pem: string): Result<readonly KeyObject[], string> {
  if (pem.includes('PRIVATE KEY')) return err('contains a private key; give nodes only the public key');
  const blocks = pem.split(/(?=-----BEGIN )/).filter((block) => block.startsWith('-----BEGIN '));
  if (blocks.length === 0) return err('contains no PEM public key; use the auth-keys.pem that `kimberlite init` wrote');
  const keys: KeyObject[] = [];
  for (const block of blocks) {
    try {
      keys.push(createPublicKey(block));
    } catch {
      return err(`has a damaged key (number ${keys.length + 1}); copy the file again`);
    }
  }
  return keys.every((key) => algorithmsOf(key).length > 0) ? ok(keys) : err(`has an unsupported key; ${supportedKeys}`);
}
