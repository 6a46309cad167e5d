import { type Canary, kernel, plain } from './canary.ts';
import { withWorkload } from './checkers.ts';

// Started actions (pitfalls 99 and 100).

const world = { ...withWorkload({ actionRate: 0.6 }), seconds: 1.5 };

export const actions: readonly Canary[] = [
  {
    ...plain,
    id: '99',
    name: 'a mutation that rejects or throws still starts its actions',
    patches: [
      kernel('if (!hasSucceeded)', 'if (false)', 'changesOf('),
      kernel(
        'return changes.rejection === undefined ?',
        `const { length } = draft.effects;
        storeChanges(draft, tenantId, changes);
        draft.effects.length = length;
        return changes.rejection === undefined ?`,
      ),
    ],
    caughtBy: { kind: 'actions', message: 'no committed mutation' },
    world,
    seedsMax: 10,
  },
  {
    ...plain,
    id: '100',
    name: 'an action is removed when the lease of a crashed primary expires',
    patches: [kernel("if (action.row.state === 'failed')", "if (action.row.state !== 'pending')")],
    caughtBy: { kind: 'actions', message: 'is lost' },
    world: { ...world, faults: ['crash-all'] },
    seedsMax: 10,
  },
];
