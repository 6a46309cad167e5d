// Decides which secrets a tenant signs with, accepts and decrypts with.
import { hkdfSync, randomBytes } from 'node:crypto';
import type { ActionContext } from '@kimberlite/functions';
import type { BetterAuthOptions } from 'better-auth';
import { derivedSecret, editionHas } from './node-run.ts';
import { type Call, performAlone } from './transaction.ts';

/** The secrets of one tenant on this node. */
export interface Secrets {
  /** better-auth's options of these names. */
  readonly options: { readonly secret: string; readonly secrets: BetterAuthOptions['secrets'] };
  /** Signs cookies and links, and seals texts. */
  readonly current: string;
  /** A further secret whose signatures are accepted, because other nodes may be using it during a rotation. */
  readonly accepted: string | undefined;
  /**
   * The secret that encrypts long-lived values while `current` is derived from the node's signing key. An operator
   * replaces that key without keeping the old one, which must not destroy users' second factors.
   */
  readonly lasting: string | undefined;
}

export const derive = (secret: string, purpose: string): string =>
  Buffer.from(hkdfSync('sha256', secret, '', `kimberlite ${purpose}`, 32)).toString('base64url');

const model = 'authSecret';
/** The minimum length of `BETTER_AUTH_ACCEPTED_SECRET`, in characters. A shorter value could be guessed. */
const acceptedLengthMin = 16;

async function readStored({ call }: ActionContext): Promise<string | undefined> {
  const { rows } = await performAlone(call as Call, { type: 'find', model, query: {} });
  return rows[0]?.['secret'] as string | undefined;
}

async function createStored(context: ActionContext): Promise<string> {
  const row = { id: 1, secret: randomBytes(32).toString('base64url') };
  try {
    await performAlone(context.call as Call, { type: 'insert', model, row });
    return row.secret;
  } catch (error) {
    // Another request may have inserted the secret first.
    return (await readStored(context)) ?? Promise.reject(error);
  }
}

/**
 * Mixes the stored secret with one derived from the node's signing key, if it has such a key. The result cannot be
 * computed from the tables or a backup.
 */
async function withSigningKey(context: ActionContext, stored: string): Promise<string> {
  const derived = await derivedSecret(context);
  return derived === '' ? stored : derive(derived + stored, 'default secret');
}

/**
 * The tenant's stored secret, which is created on first use. It is read for every request, so that all nodes agree
 * after the row is deleted or the tenant replaced.
 */
async function defaultSecret(context: ActionContext): Promise<{ secret: string; lasting?: string }> {
  const stored = (await readStored(context)) ?? (await createStored(context));
  const secret = editionHas(context, 'derived-secret') ? await withSigningKey(context, stored) : stored;
  return { secret, ...(secret !== stored && { lasting: stored }) };
}

/**
 * Derives a tenant's secret from the configured one. With a shared secret, a signed value of one tenant, such as a
 * cached session, would be valid in another. Tenant 1 uses the secret unchanged, so that it can read what an earlier
 * installation has encrypted.
 */
const forTenant = (secret: string, tenantId: number): string =>
  tenantId === 1 || !secret ? secret : derive(secret, `tenant ${tenantId}`);

/**
 * The versioned secrets, which better-auth prefers to `secret`. A malformed entry is passed on, for better-auth to
 * report.
 */
function versionedSecrets(options: BetterAuthOptions, tenantId: number): BetterAuthOptions['secrets'] {
  const listed = (process.env['BETTER_AUTH_SECRETS'] || undefined)?.split(',').map((entry) => {
    const [, version, value = ''] = /^\s*(\d+)\s*:(.*)$/s.exec(entry) ?? [];
    return { version: Number(version), value: value.trim() };
  });
  return (options.secrets ?? listed)?.map(({ version, value }) => ({ version, value: forTenant(value, tenantId) }));
}

async function acceptedSecret(context: ActionContext): Promise<string | undefined> {
  const given = process.env['BETTER_AUTH_ACCEPTED_SECRET'];
  if (!given || Date.parse(process.env['BETTER_AUTH_ACCEPTED_UNTIL'] ?? '') <= Date.now()) return undefined;
  const word = given.trim();
  if (word === 'default') return (await defaultSecret(context)).secret;
  // Refuse a short value. A mistyped "default", or a placeholder such as "none", would be a secret that anyone can
  // guess.
  if (word.length < acceptedLengthMin)
    throw new Error(
      `BETTER_AUTH_ACCEPTED_SECRET has ${word.length} characters; give a secret of at least ${acceptedLengthMin}, or "default"`,
    );
  return forTenant(given, context.tenantId);
}

export async function secretsOf(options: BetterAuthOptions, context: ActionContext): Promise<Secrets> {
  const configured = options.secret || process.env['BETTER_AUTH_SECRET'];
  const { secret, lasting } = configured
    ? { secret: forTenant(configured, context.tenantId) }
    : await defaultSecret(context);
  const secrets = versionedSecrets(options, context.tenantId);
  return {
    options: { secret, secrets },
    current: secrets?.[0]?.value ?? secret,
    accepted: await acceptedSecret(context),
    lasting: secrets === undefined ? lasting : undefined,
  };
}

/** Every secret that may have encrypted a stored value. Those that cost a query come last. */
export async function* knownSecrets(
  { options, accepted, lasting }: Secrets,
  context: ActionContext,
): AsyncGenerator<string> {
  const versions = options.secrets?.map(({ value }) => value) ?? [];
  yield* [lasting, ...versions, options.secret, accepted].filter((secret) => secret !== undefined);
  const stored = await readStored(context);
  if (stored === undefined) return;
  yield stored;
  yield await withSigningKey(context, stored);
}

export const unknownSecret = (what: string): string =>
  `no secret of this node decrypts ${what}; add the former secret to the end of BETTER_AUTH_SECRETS`;
