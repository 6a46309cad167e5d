import { redactTokens } from '@kimberlite/base';
import type { Authorities } from '../transport/authority-source.ts';
import { trusting } from '../transport/ca-and-dns.ts';
import { platform } from '../transport/platform.ts';
import { type ChangingAuthorities, type Platform, safely } from '../transport/socket.ts';
import { type Token, TokenSource } from './token-source.ts';

/** TLS settings for `wss://` endpoints. */
export interface TlsOptions {
  /**
   * The certificate authorities to trust, in PEM format: the contents of `ca.pem`. A function is called again for new
   * connections, at most once a second, so that the client follows a CA rotation. Browsers ignore the option and use
   * their own trust store.
   * @default the authorities that Node.js trusts
   */
  readonly ca?: Authorities | (() => Authorities | Promise<Authorities>) | undefined;
}

/** How to reach a secure cluster. */
export interface AccessOptions {
  /**
   * A signed JWT, or a function that returns one within 10,000 ms. The function is called again before the token
   * expires, and when a node refuses it. Calls, watches and locks continue with the new token.
   */
  readonly token?: Token | undefined;
  /** Requires `wss://` endpoints. */
  readonly tls?: TlsOptions | undefined;
}

/** What the connections of one client share. */
export interface Access {
  /** Its `dial` trusts the given authorities and enforces `requiresTls`. */
  readonly platform: Platform;
  /** Dials the clusters to which tenants have moved. Without it, the client does not follow them. */
  readonly movedPlatform?: Platform | undefined;
  readonly tokens: TokenSource;
  readonly requiresTls: boolean;
  /** Present if `tls.ca` is a function. */
  readonly authorities?: ChangingAuthorities | undefined;
}

const invalidFor =
  (caller: string) =>
  (problem: string): TypeError =>
    new TypeError(`${caller}: ${redactTokens(problem)}.`);

const hasTls = (endpoint: string): boolean => /^wss:/i.test(endpoint);

/**
 * Throws a `TypeError` if the token is invalid, or could travel unencrypted by mistake. Returns whether TLS is
 * required.
 */
export function checkToken(caller: string, endpoints: readonly string[], { token, tls }: AccessOptions): boolean {
  const invalid = invalidFor(caller);
  if (!['undefined', 'string', 'function'].includes(typeof token)) {
    throw invalid("token must be a string or a function that returns one; await a promise, and read a file as 'utf8'");
  }
  const requiresTls = tls !== undefined || (token !== undefined && endpoints.some(hasTls));
  const plain = endpoints.find((endpoint) => !hasTls(endpoint));
  if (requiresTls && plain !== undefined) {
    const conflict = tls === undefined ? 'the token is also used over TLS' : 'the tls option is set';
    throw invalid(`${plain} is a plain-text endpoint, but ${conflict}; use wss:// for every endpoint`);
  }
  return requiresTls;
}

/** Throws a `TypeError` that names `caller` for an invalid option. Close `tokens` after use. */
export async function openAccess(
  caller: string,
  endpoints: readonly string[],
  options: AccessOptions,
): Promise<Access> {
  const { token, tls } = options;
  const here = await platform();
  const [trustingDial, authorities] = trusting(here, tls, invalidFor(caller));
  const requiresTls = checkToken(caller, endpoints, options);
  const dial = safely((endpoint, listener) => {
    if (requiresTls && !hasTls(endpoint)) throw new Error('this client connects only to wss:// endpoints');
    return trustingDial(endpoint, listener);
  }, here.defer);
  return { platform: { ...here, dial }, tokens: new TokenSource(token), requiresTls, authorities };
}
