// The variables from which `kimberlite/better-auth` takes its secrets.
import type { SecretValues } from '@kimberlite/node';
import { fail, UsageFailure } from '@kimberlite/tooling';
import { edited, generateSecret } from './secret-store.ts';

export const signInNames = {
  /** A list in the form `VERSION:SECRET,…`. The first secret signs and encrypts, and the others still decrypt. */
  list: 'BETTER_AUTH_SECRETS',
  single: 'BETTER_AUTH_SECRET',
  /** A further secret whose signatures are accepted. */
  accepted: 'BETTER_AUTH_ACCEPTED_SECRET',
  until: 'BETTER_AUTH_ACCEPTED_UNTIL',
} as const;
const { list, single, accepted, until } = signInNames;

/**
 * How long the previous secret is still accepted after a rotation. It equals better-auth's default session lifetime.
 */
const acceptedMs = 7 * 86_400_000;
/** The shortest secret that `kimberlite/better-auth` accepts. */
const acceptedLengthMin = 16;

function entriesOf(values: SecretValues): readonly { readonly version: number; readonly secret: string }[] {
  return ((values.get(list) || undefined)?.split(',') ?? []).map((entry) => {
    const [, version, secret = ''] = /^\s*(\d+)\s*:(.*)$/s.exec(entry) ?? [];
    return { version: Number(version), secret: secret.trim() };
  });
}

/** The secrets that may have encrypted a user's second factor, the current one first. */
const secretsIn = (values: SecretValues): readonly string[] =>
  [...entriesOf(values).map(({ secret }) => secret), values.get(single) ?? ''].filter((secret) => secret !== '');

function withCurrent(values: SecretValues, secret: string): SecretValues {
  const version = Math.max(0, ...entriesOf(values).map((entry) => entry.version)) + 1;
  return edited(values, [[list, [`${version}:${secret}`, values.get(list) || []].flat().join(',')]]);
}

export const withSignInSecret = (values: SecretValues): SecretValues =>
  secretsIn(values).length > 0 ? values : withCurrent(values, generateSecret());

/**
 * Checks a change to the secrets of sign-in. No node would refuse these mistakes, because the module still loads with
 * them.
 */
export function checkSignInChange(before: SecretValues, after: SecretValues, mayForget: boolean): void {
  const rotate = 'To replace the secret, run `kimberlite env rotate-sign-in`.';
  const given = (name: string): string => (before.get(name) === after.get(name) ? '' : (after.get(name) ?? ''));
  const entries = entriesOf(after);
  const versions = new Set(entries.filter(({ secret }) => secret !== '').map(({ version }) => version));
  if (given(list) !== '' && versions.size < entries.length)
    throw new UsageFailure(`${list} must have the form 2:NEW,1:OLD, with each number once. ${rotate}`);
  if (!['', 'default'].includes(given(accepted)) && given(accepted).trim().length < acceptedLengthMin)
    throw new UsageFailure(
      `${accepted} must be "default", or have at least ${acceptedLengthMin} characters. ${rotate}`,
    );
  if (given(until) !== '' && Number.isNaN(Date.parse(given(until))))
    throw new UsageFailure(`${until} must be a time such as 2027-01-31T12:00Z.`);
  if (mayForget || secretsIn(before).every((secret) => secretsIn(after).includes(secret))) return;
  throw fail(
    'SecretInUse',
    'This would remove a sign-in secret, and lock out the users whose second factors it has encrypted.',
    `${rotate} If it has encrypted nothing, add --force.`,
  );
}

/**
 * The steps of rotating the sign-in secret, each as a complete set of values. All nodes get one step before any gets
 * the next, so every node accepts the new secret before any signs with it. If the secret that the last rotation
 * replaced is still accepted, the values stay unchanged, because rotating again would end the sessions signed with it.
 * `cutsOff` replaces the secret in one step, and accepts no earlier signatures.
 */
export function rotationSteps(values: SecretValues, nowMs: number, cutsOff: boolean): readonly SecretValues[] {
  const settled = edited(values, [
    [accepted, null],
    [until, null],
  ]);
  if (cutsOff) return [withCurrent(settled, generateSecret())];
  if (Date.parse(values.get(until) ?? '') > nowMs) return [values];
  const [known, waiting = ''] = [secretsIn(values), values.get(accepted)];
  // Reuse the `waiting` secret that an interrupted rotation left, because a node may already be signing with it.
  const isResumed = !values.has(until) && /^[^\s,]{32,}$/.test(waiting) && !known.includes(waiting);
  const secret = isResumed ? waiting : generateSecret();
  const [former = 'default'] = known;
  return [
    edited(settled, [[accepted, secret]]),
    edited(withCurrent(settled, secret), [
      [accepted, former],
      [until, new Date(nowMs + acceptedMs).toISOString()],
    ]),
  ];
}
