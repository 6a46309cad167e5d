import { type Canary, kernel, language, plain } from './canary.ts';
import { withWorkload } from './checkers.ts';

// Releases, sign-outs, and keys that remember only a commit. The workload of accounts finds these.

const inAccounts = { ...plain, world: { ...withWorkload({ accountRate: 0.8 }), seconds: 2 }, seedsMax: 10 } as const;

export const accounts: readonly Canary[] = [
  {
    ...inAccounts,
    id: '44b.21',
    name: 'a deploy that a later one has overtaken still stores its rows',
    patches: [kernel('if (version !== ifHead)', 'if (version < ifHead)')],
    caughtBy: { kind: 'releases', message: 'is stored' },
  },
  {
    ...inAccounts,
    id: '44b.22',
    name: "a removed release's rows stay",
    patches: [kernel('removeClusterRow(draft, own, releaseRowKey(name));', ';')],
    caughtBy: { kind: 'releases', message: 'wrong row' },
  },
  {
    ...inAccounts,
    id: '44b.23',
    name: "a sign-out with an earlier time makes a subject's revoked tokens valid again",
    patches: [kernel('const at = Math.max(givenAt, ', 'const at = Math.max(givenAt, true || ')],
    caughtBy: { kind: 'sign-outs', message: 'accepts a revoked token' },
  },
  {
    ...inAccounts,
    id: '44b.24',
    name: 'a token that was once found valid is not checked again after a sign-out',
    patches: [kernel('validAt.get(signIn) === signOuts', 'validAt.has(signIn)')],
    caughtBy: { kind: 'sign-outs', message: 'accepts a revoked token of session' },
  },
  {
    ...inAccounts,
    id: '44b.25',
    name: "a mutation's run is logged without retryRejected, so its key remembers a rejection",
    patches: [language('(retryRejected ? callFlags.retryRejected : 0)', '0')],
    caughtBy: { kind: 'idempotency', message: 'gets the outcome of another command' },
  },
  {
    ...inAccounts,
    id: '44b.26',
    name: 'a key with retryRejected does not remember a commit either',
    patches: [kernel('if (final && ', 'if (final && !retriesRejected(command) && ')],
    caughtBy: { kind: 'idempotency', message: 'is executed again' },
  },
];
