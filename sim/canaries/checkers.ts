import type { WorkloadOptions } from '@kimberlite/sim';
import { type Canary, faults, kernel, plain, sim, vsr, type World } from './canary.ts';
import { insertsOverRows } from './execution.ts';

// A bug for each kind of failure that no other canary names (pitfall 44b): if its checker is off, the canary is not found.

/** Clients lose their connections, and no replica starts over: a checkpoint that is read shows some of these bugs sooner. */
const withWorkload = (workload: Partial<WorkloadOptions>): World => ({
  ...faults('client-cut'),
  plan: {
    workload: { keys: 4, window: 2, thinkUs: 30_000, plenty: 400, readRate: 0.2, sharedRate: 0, ...workload },
  },
});

export const checkers: readonly Canary[] = [
  {
    ...plain,
    id: '44b.1',
    name: 'an idempotency id is forgotten with the op in which it was used',
    patches: [kernel('timestamp - found.timestamp > idempotencyAgeMaxUs', 'timestamp > found.timestamp')],
    caughtBy: { kind: 'idempotency' },
    world: withWorkload({ sharedRate: 0.3 }),
  },
  {
    ...plain,
    id: '44b.2',
    name: 'a row that is given more time expires when it would have without',
    patches: [kernel('return draft.timestamp + ttlMs * 1000;', 'return before ?? draft.timestamp + ttlMs * 1000;')],
    caughtBy: { kind: 'expiry' },
    world: withWorkload({ leases: 2 }),
  },
  {
    ...plain,
    id: '44b.3',
    name: 'an insert is not rejected for a row that is there',
    // On ground where `log-order` does not look at values. Otherwise it always speaks first: a history that no order explains
    // is not explained by that of the log either.
    ground: [sim('                checkValues(row, placed);\n', '')],
    patches: insertsOverRows,
    caughtBy: { kind: 'linearizability' },
    world: withWorkload({}),
  },
  {
    ...plain,
    id: '44b.4',
    name: 'a query does not wait for the requests that its client issued before it',
    patches: [vsr('if (query.after === 0)', 'if (query.after >= 0)')],
    caughtBy: { kind: 'issue-order' },
    world: withWorkload({ window: 4, thinkUs: 5_000 }),
  },
  {
    ...plain,
    id: '44b.5',
    name: 'the hash that the state keeps of itself still has the rows that were written over',
    // On ground where the replicas do not add it up anew themselves, in the background.
    ground: [kernel('if (!isEqual(sum, state.digest))', 'if (false)')],
    patches: [
      kernel('        draft.digest.subtract(old);\n    }\n    own.digest.add(row);', '    }\n    own.digest.add(row);'),
    ],
    // Witness: all replicas are wrong alike, so no two of them differ: only a hash computed from nothing does.
    caughtBy: { kind: 'replay' },
    world: withWorkload({}),
  },
  {
    ...plain,
    id: '44b.6',
    name: 'a row that is written over counts on in the projections of its table',
    patches: [kernel('if (old !== null && includes(', 'if (old !== null && row === null && includes(')],
    caughtBy: { kind: 'projections' },
    world: withWorkload({ projections: true }),
  },
  {
    ...plain,
    id: '44b.7',
    name: 'a primary speaks a newer version once it has proposed to',
    patches: [
      vsr('    versions.proposed = version;', '    versions.proposed = version;\n    versions.inForce = version;'),
    ],
    // Witness: the log puts a version in force, at the same op everywhere; here the primary is ahead of it.
    caughtBy: { kind: 'replica' },
    world: faults('upgrade'),
  },
];
