import { readFile } from 'node:fs/promises';
import { type Caller, createToken, generateSigningKey, readUnverifiedToken } from '@kimberlite/auth';
import type { SignTokenOptions } from '@kimberlite/functions';
import type { NodeConfig } from '../config/config.ts';
import { authModeOf } from '../config/security-config.ts';
import { decodeTextFile } from '../platform/text-file.ts';

export interface TokenSignerOptions {
  readonly config: NodeConfig;
  /** Returns why this node would refuse a token, or null. */
  readonly problemOf: (token: string) => Promise<string | null>;
  /** Receives each token, so that a test database enforces its grant. */
  readonly issuedTokens: Map<string, Caller> | undefined;
}

const optionNames = ['subject', 'role', 'tables', 'ttlMs'];

/** Signs the tokens that actions give to users. */
export class TokenSigner {
  private readonly options: TokenSignerOptions;
  private throwawayKey: string | undefined;

  constructor(options: TokenSignerOptions) {
    this.options = options;
  }

  async sign(tenantId: number, given: SignTokenOptions): Promise<string> {
    const { config, problemOf, issuedTokens } = this.options;
    // Tokens without a subject share one identity.
    if (typeof given?.subject !== 'string' || Object.keys(given).some((name) => !optionNames.includes(name)))
      throw new TypeError('signToken: pass { subject } as text, and optionally role, tables and ttlMs');
    const key = await this.key();
    const token = await createToken({
      ...given,
      role: given.role ?? 'call',
      key,
      tenantId,
      // Not the cluster's id: users must stay signed in when their tenant moves.
      ...(config.authAudience !== undefined && { audience: config.authAudience }),
    });
    const problem = await problemOf(token);
    if (problem !== null)
      throw new Error(
        `signToken: this node refuses the token (${problem}); add the public key of authSigningKey to authKeys`,
      );
    const holder = issuedTokens && readUnverifiedToken(token);
    if (holder) issuedTokens?.set(token, holder);
    return token;
  }

  /** The file is read each time, so that a rotation needs no reload. */
  private async key(): Promise<string> {
    const { config } = this.options;
    // A node without authentication believes any signature.
    if (authModeOf(config) === null) return (this.throwawayKey ??= generateSigningKey().privateKey);
    if (config.authSigningKey === undefined)
      throw new Error('signToken: this node has no signing key; set authSigningKey to the path of signing-key.pem');
    return decodeTextFile(await readFile(config.authSigningKey));
  }
}
