import { createPrivateKey, type KeyObject, randomUUID } from 'node:crypto';
import { sessionTokenMsMax, tokenLengthMax } from '@kimberlite/base';
import { algorithmsOf, supportedKeys } from './algorithms.ts';
import { isSessionName, parseClaims, standardGrantClaim } from './claims.ts';
import type { TokenOptions } from './create-token.ts';

const ttlMsDefault = 3_600_000;

const invalid = (problem: string): TypeError => new TypeError(`createToken: ${problem}.`);

const reservedClaims = [standardGrantClaim, 'iss', 'sub', 'aud', 'exp', 'nbf', 'iat', 'jti', 'sid', 'toJSON'];

function checkClaims(claims: unknown): void {
  if (Object.prototype.toString.call(claims) !== '[object Object]') throw invalid('claims must be an object');
  const reserved = reservedClaims.find((name) => Object.hasOwn(claims as object, name));
  if (reserved !== undefined) throw invalid(`the claim "${reserved}" is reserved; choose another name`);
}

/**
 * Checks the options of a token that names a session. A session's revocation applies to one tenant for a limited time,
 * so the token must belong to one tenant and expire within that time.
 */
function checkSession(session: unknown, tenantId: TokenOptions['tenantId'], ttlMs: number): void {
  if (!isSessionName(session)) throw invalid('session must be 1 to 256 bytes of text');
  if (tenantId === 'all') throw invalid('a session belongs to one tenant; pass its tenantId');
  if (ttlMs > sessionTokenMsMax)
    throw invalid(`ttlMs is ${ttlMs}, but the limit with a session is ${sessionTokenMsMax}; renew the token instead`);
}

function readSigningKey(pem: string | Uint8Array): KeyObject {
  try {
    return createPrivateKey(Buffer.from(pem));
  } catch {
    throw invalid('key is not an unencrypted private key in PEM format; pass the contents of signing-key.pem');
  }
}

/** Checks the options, and returns what to sign and how. */
export function prepareToken(options: TokenOptions): { key: KeyObject; alg: string; payload: Record<string, unknown> } {
  const {
    key: pem,
    role,
    tenantId,
    tables,
    topics,
    deploy,
    subject,
    session,
    claims = {},
    ttlMs = ttlMsDefault,
    audience,
    ...others
  } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) {
    throw invalid(
      `unknown option "${unknown}"; use key, role, tenantId, tables, topics, deploy, subject, session, claims, ttlMs and audience`,
    );
  }
  if (!Number.isFinite(ttlMs) || ttlMs <= 0) throw invalid(`ttlMs must be a positive number, not ${String(ttlMs)}`);
  checkClaims(claims);
  if (session !== undefined) checkSession(session, tenantId, ttlMs);
  const key = readSigningKey(pem);
  const [alg] = algorithmsOf(key);
  if (alg === undefined) throw invalid(`this ${key.asymmetricKeyType} key is not supported; ${supportedKeys}`);
  const nowMs = Date.now();
  const payload = {
    ...claims,
    kimberlite: { role, tenantId, tables, ...(topics !== undefined && { topics }), ...(deploy && { deploy }) },
    jti: randomUUID(),
    // Keep the fraction of a second, so that a token issued just after its subject's revocation is valid.
    iat: nowMs / 1000,
    exp: Math.ceil((nowMs + ttlMs) / 1000),
    ...(subject !== undefined && { sub: subject }),
    ...(session !== undefined && { sid: session }),
    ...(audience !== undefined && { aud: audience }),
  };
  const checked = parseClaims(payload);
  if (!checked.ok) throw invalid(checked.error);
  return { key, alg, payload };
}

export function checkedLength(token: string): string {
  if (token.length <= tokenLengthMax) return token;
  throw invalid(
    `the token has ${token.length} characters and the limit is ${tokenLengthMax}; list fewer tables or claims`,
  );
}
