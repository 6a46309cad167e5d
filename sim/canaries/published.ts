import { type Canary, faults, importing, plain, ploy, sim, vsr } from './canary.ts';
import { inMemoryOnly } from './scenarios.ts';
import { viewWithoutLog } from './scenarios-views.ts';

// Known defects of the published protocol (pitfalls 1 to 7).

export const published: readonly Canary[] = [
  {
    ...plain,
    id: '1a',
    name: 'a replica that asks for the log of a newer view first cuts its own back to its commit number',
    patches: [
      importing(
        ['dropEntry'],
        vsr(
          '    r.viewChange.askingView = view;',
          '    for (let op = r.commit + 1; op <= r.head; op++) {\n        dropEntry(r, op);\n        r.wal.slots.delete(op);\n    }\n    r.head = Math.min(r.head, r.commit);\n    r.viewChange.suffix = r.viewChange.suffix.filter(({ op }) => op <= r.commit);\n    r.viewChange.askingView = view;',
        ),
      ),
    ],
    caughtBy: { kind: 'agreement' },
    world: { ...ploy(inMemoryOnly('young')), nodes: 5 },
  },
  {
    ...plain,
    id: '2',
    name: 'a view counts as log view once it is left, whether its log was ever installed or not',
    patches: [
      vsr('    leaveView(r);\n    r.view = view;', '    leaveView(r);\n    r.logView = r.view;\n    r.view = view;'),
    ],
    caughtBy: { kind: 'agreement' },
    world: ploy(viewWithoutLog),
  },
  {
    ...plain,
    id: '3a',
    name: 'the commit number follows every message, also a stale one',
    patches: [vsr('if (known <= r.commit)', 'if (known === r.commit)')],
    caughtBy: { kind: 'never-back' },
    world: faults('reordering', 'replay'),
    fast: true,
  },
  {
    ...plain,
    id: '3b',
    name: 'a start_view of an older view is installed',
    patches: [
      vsr(
        'if (m.view < r.view || m.from !== primaryOf(r, m.view) || m.from === r.self)',
        'if (m.from !== primaryOf(r, m.view) || m.from === r.self)',
      ),
    ],
    caughtBy: { kind: 'never-back' },
    world: faults('reordering', 'replay', 'isolate', 'crash'),
  },
  {
    ...plain,
    id: '4',
    name: 'the view is kept in memory alone: superblock writes end without having been made',
    patches: [
      importing(
        ['onSuperblockWritten'],
        vsr(
          "r.out.push({ type: 'flush-to-disk', sequence: r.superblock.flushSequence, state });",
          'onSuperblockWritten(r, r.superblock.flushSequence);',
        ),
      ),
    ],
    caughtBy: { kind: 'persistence' },
    world: faults('isolate', 'crash'),
    fast: true,
  },
  {
    ...plain,
    id: '5',
    name: 'whoever restarts waits for a running primary to tell it the log',
    patches: [
      vsr("if (action === 'recovering-head')", 'if (r.group.voters.length > 1 && r.recovery.recovered.head > 0)'),
    ],
    caughtBy: { kind: 'liveness' },
    world: faults('crash-all'),
    fast: true,
  },
  {
    ...plain,
    id: '7a',
    name: 'a client that crashed comes back under its old name and counts its requests from one',
    patches: [
      sim('scheduler.random(`sdk client ${index} boot ${this.boots}`)', 'scheduler.random(`sdk client ${index}`)'),
      vsr("outcome.checksum === request.checksum ? 'same' : 'other'", "'same'"),
    ],
    caughtBy: { kind: 'nothing-lost' },
    world: { ...faults('client-crash'), plan: { clients: ['sdk', 'sdk', 'sdk'] } },
  },
];
