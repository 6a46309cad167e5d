import { createHmac, createPrivateKey } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Caller, createToken, generateSigningKey, readUnverifiedToken } from '@kimberlite/auth';
import { withUnverifiedSignIn } from '@kimberlite/auth/verifier';
import type { SignTokenOptions } from '@kimberlite/functions';
import { decodeTextFile } from '@kimberlite/node-base/text-file';
import type { SigningConfig } from '../ports/config.ts';

export interface TokenSignerOptions {
  readonly config: SigningConfig;
  /** Returns why this node would refuse a token, or null. */
  readonly problemOf: (token: string) => Promise<string | null>;
  /** Receives each token, so that a test database enforces its grant. */
  readonly issuedTokens: Map<string, Caller> | undefined;
}

const optionNames = ['subject', 'role', 'tables', 'topics', 'ttlMs', 'session', 'claims'];

/** The longest wait for this node's clock to pass the primary's. */
const clockWaitMsMax = 1_000;

const verifiesTokens = ({ authKeys, authJwksUrl }: SigningConfig): boolean =>
  authKeys !== undefined || authJwksUrl !== undefined;

/** Signs the tokens that actions give to users. */
export class TokenSigner {
  private readonly options: TokenSignerOptions;
  private throwawayKey: string | undefined;
  private parsed: { readonly pem: string; readonly privatePart: string } | undefined;

  constructor(options: TokenSignerOptions) {
    this.options = options;
  }

  /**
   * The token is issued after `seenUs`, the log time that the run has seen, so that no earlier revocation covers it.
   */
  async sign(tenantId: number, given: SignTokenOptions, seenUs = 0): Promise<string> {
    const { config, problemOf, issuedTokens } = this.options;
    // A subject is required, because all tokens without one would share one identity.
    if (typeof given?.subject !== 'string' || Object.keys(given).some((name) => !optionNames.includes(name)))
      throw new TypeError(
        'signToken: pass { subject } as text, and optionally role, tables, topics, ttlMs, session and claims',
      );
    const key = await this.key();
    // Wait until this node's clock has passed `seenUs`, so that the token is issued after any revocation that the run
    // has seen. If log time is over `clockWaitMsMax` ahead, revocations carry wall-clock time instead, so it is enough
    // to let the current millisecond pass.
    const behindMs = Math.max(0, seenUs / 1000 - Date.now());
    if (seenUs > 0) await sleep((behindMs <= clockWaitMsMax ? behindMs : 0) + 2);
    const token = await createToken({
      ...given,
      role: given.role ?? 'call',
      key,
      tenantId,
      // Do not default to the cluster's id as the audience, because users must stay signed in when their tenant moves.
      ...(config.authAudience !== undefined && { audience: config.authAudience }),
    });
    const problem = await problemOf(token);
    if (problem !== null)
      throw new Error(
        `signToken: this node refuses the token (${problem}); add the public key of authSigningKey to authKeys`,
      );
    const holder = issuedTokens && readUnverifiedToken(token);
    if (holder) issuedTokens?.set(token, withUnverifiedSignIn(holder, token));
    return token;
  }

  /**
   * A secret for a tenant's sign-in, which nodes with the same key share and no backup holds. It is empty without a
   * key.
   */
  async derivedSecret(tenantId: number): Promise<string> {
    const { config } = this.options;
    if (!verifiesTokens(config) || config.authSigningKey === undefined) return '';
    const pem = await this.key();
    // Derive the secret from the parsed key, because the nodes' copies of the file may differ, as in their line ends.
    if (this.parsed?.pem !== pem)
      this.parsed = { pem, privatePart: createPrivateKey(pem).export({ format: 'jwk' }).d as string };
    return createHmac('sha256', this.parsed.privatePart).update(`kimberlite sign-in ${tenantId}`).digest('base64url');
  }

  /** Returns the signing key as PEM text. The file is read each time, so that a rotation needs no reload. */
  private async key(): Promise<string> {
    const { config } = this.options;
    // Sign with a throwaway key if authentication is off, because the node then checks no signatures.
    if (!verifiesTokens(config)) return (this.throwawayKey ??= generateSigningKey().privateKey);
    if (config.authSigningKey === undefined)
      throw new Error('signToken: this node has no signing key; set authSigningKey to the path of signing-key.pem');
    return decodeTextFile(await readFile(config.authSigningKey));
  }
}
