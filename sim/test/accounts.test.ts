import { expect, test } from 'vitest';
import { decodeCommands, decodeOutcomes } from '@kimberlite/wire';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { runSeed } from '../src/run.ts';

test('releases, sign-outs and retried payments outlive crashes', () => {
  const workload = { keys: 4, window: 2, thinkUs: 30_000, plenty: 200, readRate: 0.1, sharedRate: 0, accountRate: 0.8 };
  const plan = { clients: ['sdk', 'plain'] as const, workload, checkpointInterval: 16 };
  const seen = new Set<string>();
  const stateMachine = (machine) => ({
    ...machine,
    apply: (state, request) => {
      const applied = machine.apply(state, request);
      const outcomes = decodeOutcomes(applied.reply).value;
      for (const [i, { type, retryRejected }] of decodeCommands(request.body).value.entries())
        seen.add(`${retryRejected ? 'payment' : type} ${outcomes[i].error?.code ?? 'ok'}`);
      return applied;
    },
  });
  const options = { nodes: 3, seconds: 2, faults: ['crash'], plan, plants: { stateMachine } } as const;
  expect(runSeed(1, options, platformHasher).failure).toBeNull();
  const releases = ['StoreRelease ok', 'StoreRelease PreconditionFailed'];
  expect([...seen]).toEqual(
    expect.arrayContaining([...releases, 'SignOut ok', 'payment ok', 'payment FunctionRejected']),
  );
});
