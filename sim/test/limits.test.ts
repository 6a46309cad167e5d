import { expect, test } from 'vitest';
import { decodeCommands, decodeOutcomes } from '@kimberlite/wire';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { runSeed } from '../src/run.ts';
import { keyTenant } from '../src/workloads/keyed-batches.ts';

test('a small window and costly replays outlive stops and crashes', () => {
  const seen = { replays: 0, keys: new Set() };
  const stateMachine = (machine) => ({
    ...machine,
    apply: (state, request) => {
      const applied = machine.apply(state, request);
      const outcomes = decodeOutcomes(applied.reply).value;
      for (const [i, { tenantId, idempotencyId }] of decodeCommands(request.body).value.entries()) {
        if (tenantId !== keyTenant || idempotencyId === undefined) continue;
        seen.keys.add(idempotencyId);
        if (outcomes[i].isReplay) seen.replays += 1;
      }
      return applied;
    },
  });
  const plan = { keyWindow: 6, replayCostFactor: 8_000, checkpointInterval: 16_384 };
  const options = { nodes: 3, seconds: 6, faults: ['stop', 'crash'], plan, plants: { stateMachine } } as const;
  expect(runSeed(1, options, platformHasher).failure).toBeNull();
  expect(seen.keys.size).toBeGreaterThan(12);
  expect(seen.replays).toBeGreaterThan(0);
});
