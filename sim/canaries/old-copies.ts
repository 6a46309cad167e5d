import { oldCopyRun } from '@kimberlite/sim';
import { type Canary, host, plain, vsr } from './canary.ts';

const { ploy: scenario, ...run } = oldCopyRun(3);
const common = { ...plain, caughtBy: { kind: 'old-copies' }, world: { type: 'run', scenario, ...run } } as const;

export const oldCopies: readonly Canary[] = [
  {
    ...common,
    id: '64d.1',
    name: 'an old copy counts in the quorum of a view change',
    patches: [vsr('dvcs.length === replicaCount ? dvcs : intact', 'dvcs')],
  },
  {
    ...common,
    id: '64d.2',
    name: 'a restart forgets how far the peers had acknowledged',
    patches: [host('this.store?.save(history);', '')],
  },
  {
    ...common,
    id: '64e',
    name: 'a replica announces a mark that its disk has not reached',
    patches: [vsr('op: durableHead(r) }', 'op: r.head + 1 }')],
  },
];
