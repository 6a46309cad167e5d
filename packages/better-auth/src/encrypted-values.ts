// better-auth encrypts second factors, providers' tokens and private keys, and tries only one secret to decrypt each.
// So when the adapter reads a value that another secret encrypted, it re-encrypts the value with better-auth's secret.
// Giving better-auth all secrets would be unsafe: it would also accept cookies that were encrypted with them, and one
// of the secrets is readable in a table.
import type { ActionContext } from '@kimberlite/functions';
import type { BetterAuthOptions } from 'better-auth';
import { symmetricDecrypt, symmetricEncrypt } from 'better-auth/crypto';
import { getAuthTables } from 'better-auth/db';
import { knownSecrets, type Secrets, unknownSecret } from './secrets.ts';
import type { Operation, Row } from './store.ts';
import type { Perform } from './transaction.ts';

type Key = Parameters<typeof symmetricEncrypt>[0]['key'];

/**
 * Matches a value that better-auth has encrypted: a nonce, a ciphertext and a tag in hex. It may have a version prefix,
 * and be quoted or followed by a count of attempts. Other text of this form stays as it is, because no secret fits its
 * tag.
 */
const encrypted = /^("?)(\$ba\$\d+\$)?([\da-f]{80}[\da-f]*)("|:\d+)?$/;

/** How many stored forms of converted values are remembered. Each is needed only until its request ends. */
const originalsMax = 1000;

const isEncrypted = (value: unknown): value is string => typeof value === 'string' && encrypted.test(value);

const decrypt = (key: Key, data: string): Promise<string | null> => symmetricDecrypt({ key, data }).catch(() => null);

/** The key that better-auth makes of its options. */
function keyOf({ secret, secrets = [] }: Secrets['options']): Key {
  if (secrets[0] === undefined) return secret;
  const keys = new Map(secrets.map(({ version, value }) => [Number(version), value]));
  return { keys, currentVersion: Number(secrets[0].version), legacySecret: secret };
}

/** Returns the value in a form that `key` decrypts, or null if none of the secrets fits it. */
async function convert(value: string, from: AsyncIterable<string> | string[], key: Key): Promise<string | null> {
  const [, before = '', version = '', hex = '', after = ''] = encrypted.exec(value) ?? [];
  if ((await decrypt(key, version + hex)) !== null) return value;
  for await (const secret of from) {
    const data = await decrypt(secret, hex);
    if (data !== null) return before + (await symmetricEncrypt({ key, data })) + after;
  }
  return null;
}

/**
 * The columns that better-auth and its plugins encrypt, by model. A column that a user fills must never be converted: a
 * reader of the tables could otherwise save another user's one-time code as a name, and find it encrypted with the
 * stored secret.
 */
function encryptedColumns(options: BetterAuthOptions): ReadonlyMap<string, readonly string[]> {
  const models = getAuthTables(options);
  const fields = {
    account: options.account?.encryptOAuthTokens ? ['accessToken', 'refreshToken'] : [],
    jwks: ['privateKey'],
    oauthClient: ['clientSecret'],
    twoFactor: ['secret', 'backupCodes'],
    verification: ['value'],
  };
  return new Map(
    Object.entries(fields).map(([model, names]) => [
      model,
      names.map((name) => models[model]?.fields[name]?.fieldName ?? name),
    ]),
  );
}

/** Converts encrypted values between the tables and one instance of better-auth. */
export class EncryptedValues {
  private readonly secrets: Secrets;
  private readonly context: () => ActionContext;
  private readonly columns: ReturnType<typeof encryptedColumns>;
  private readonly originals = new Map<unknown, string>();

  constructor(options: BetterAuthOptions, secrets: Secrets, context: () => ActionContext) {
    this.columns = encryptedColumns(options);
    this.secrets = secrets;
    this.context = context;
  }

  /**
   * The stored form of a value that better-auth has read in converted form. Conditions need it: better-auth uses up a
   * backup code only if the column still equals what it has read.
   */
  originalOf<T>(value: T): T | string {
    return this.originals.get(value) ?? value;
  }

  around(perform: Perform): Perform {
    return async (operation) => {
      const found = await perform(await this.toStored(operation));
      return { ...found, rows: await Promise.all(found.rows.map((row) => this.fromStored(operation.model, row))) };
    };
  }

  private async mapEncrypted(
    model: string,
    row: Row,
    change: (value: string, column: string) => Promise<string | null>,
  ): Promise<Row> {
    const changed = { ...row };
    for (const column of this.columns.get(model) ?? []) {
      const value = row[column];
      if (isEncrypted(value)) changed[column] = (await change(value, column)) ?? value;
    }
    return changed;
  }

  private async toStored(operation: Operation): Promise<Operation> {
    const { current, lasting } = this.secrets;
    // Do not re-encrypt one-time codes with `lasting`, the secret for values that must survive a change of the signing
    // key. That secret is in a table, so a reader of the tables could decrypt a code and sign in.
    if (lasting === undefined || operation.model === 'verification') return operation;
    const store = (row: Row): Promise<Row> =>
      this.mapEncrypted(operation.model, row, (value) => convert(value, [current], lasting));
    if (operation.type === 'insert') return { ...operation, row: await store(operation.row) };
    return operation.type === 'update' ? { ...operation, set: await store(operation.set) } : operation;
  }

  private fromStored(model: string, row: Row): Promise<Row> {
    const { secrets, originals } = this;
    return this.mapEncrypted(model, row, async (value, column) => {
      const converted = await convert(value, knownSecrets(secrets, this.context()), keyOf(secrets.options));
      // Log that no secret fits a second factor, because better-auth would only report an invalid tag.
      if (converted === null && model === 'twoFactor' && column === 'secret')
        console.error(unknownSecret("a user's second factor"));
      if (converted !== null && converted !== value) originals.set(converted, value);
      if (originals.size > originalsMax) originals.delete(originals.keys().next().value);
      return converted;
    });
  }
}
