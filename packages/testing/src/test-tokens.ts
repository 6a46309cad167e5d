import { type Caller, createToken, generateSigningKey, readUnverifiedToken, type TokenOptions } from '@kimberlite/auth';
import { withUnverifiedSignIn } from '@kimberlite/auth/verifier';
import { assert } from '@kimberlite/base';

/** What a test client's token says. The members are those of `createToken`. */
export interface TestUser extends Pick<TokenOptions, 'subject' | 'role' | 'tables' | 'topics' | 'session' | 'claims'> {
  /**
   * The tenant that the token is limited to. `tx.revokeTokens` does not affect a token for all tenants.
   * @default 'all'
   */
  readonly tenantId?: TokenOptions['tenantId'];
}

const userFields = ['subject', 'role', 'tenantId', 'tables', 'topics', 'session', 'claims'];
/** The lifetime of a test token, which is longer than any test runs. */
const ttlMs = 7 * 86_400_000;

/** Issues the tokens of one test database. */
export class TestTokens {
  /**
   * The caller that each issued token stands for. The test node enforces permissions only for these tokens; any other
   * token, such as one that the application signs, is unrestricted.
   */
  readonly issued = new Map<string, Caller>();
  private key: string | undefined;

  async issue(user: TestUser): Promise<string> {
    if (typeof user !== 'object' || user === null || Object.keys(user).some((name) => !userFields.includes(name))) {
      throw new TypeError(
        'connectAs: pass { subject, role }, and optionally tenantId, tables, topics, session and claims.',
      );
    }
    this.key ??= generateSigningKey().privateKey;
    const token = await createToken({ ...user, key: this.key, tenantId: user.tenantId ?? 'all', ttlMs });
    const caller = readUnverifiedToken(token);
    assert(caller !== null, 'a new token is readable');
    this.issued.set(token, withUnverifiedSignIn(caller, token));
    return token;
  }
}
