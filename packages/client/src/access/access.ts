import { redactTokens } from '@kimberlite/base';
import { type Platform, platform, safely } from '../transport/socket.ts';
import { type Token, TokenSource } from './token-source.ts';

/** TLS settings for `wss://` endpoints. */
export interface TlsOptions {
  /**
   * The certificate authorities to trust, in PEM format: the contents of `ca.pem`. Browsers ignore it and use their own
   * trust store.
   * @default the authorities that Node.js trusts
   */
  readonly ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined;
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
  readonly tokens: TokenSource;
  readonly requiresTls: boolean;
}

const hasTls = (endpoint: string): boolean => /^wss:/i.test(endpoint);

/** Throws a `TypeError` that names `caller` for an invalid option. Close `tokens` after use. */
export async function openAccess(
  caller: string,
  endpoints: readonly string[],
  options: AccessOptions,
): Promise<Access> {
  const { token, tls } = options;
  const invalid = (problem: string): TypeError => new TypeError(`${caller}: ${redactTokens(problem)}.`);
  if (!['undefined', 'string', 'function'].includes(typeof token)) {
    throw invalid("token must be a string or a function that returns one; await a promise, and read a file as 'utf8'");
  }
  const ca = tls === undefined ? undefined : readAuthorities(tls, invalid);
  const requiresTls = tls !== undefined || (token !== undefined && endpoints.some(hasTls));
  const plain = endpoints.find((endpoint) => !hasTls(endpoint));
  if (requiresTls && plain !== undefined) {
    const conflict = tls === undefined ? 'the token is also used over TLS' : 'the tls option is set';
    throw invalid(`${plain} is a plain-text endpoint, but ${conflict}; use wss:// for every endpoint`);
  }
  const here = await platform();
  const dial = safely((endpoint, listener) => {
    if (requiresTls && !hasTls(endpoint)) throw new Error('this client connects only to wss:// endpoints');
    return here.dial(endpoint, listener, ca);
  }, here.defer);
  return { platform: { ...here, dial }, tokens: new TokenSource(token), requiresTls };
}

function readAuthorities(tls: TlsOptions, invalid: (problem: string) => TypeError): string | undefined {
  if (typeof tls !== 'object' || tls === null || Object.keys(tls).some((name) => name !== 'ca')) {
    throw invalid("tls must be an object whose only option is ca, such as { ca: readFileSync('ca.pem') }");
  }
  if (tls.ca === undefined) return undefined;
  const texts = [tls.ca].flat().map((pem) => (ArrayBuffer.isView(pem) ? new TextDecoder().decode(pem) : String(pem)));
  if (texts.length > 0 && texts.every((text) => /-----BEGIN (\w+ )?CERTIFICATE-----/.test(text)))
    return texts.join('\n');
  throw invalid('tls.ca is not a certificate in PEM format; pass the contents of ca.pem, not its path');
}
