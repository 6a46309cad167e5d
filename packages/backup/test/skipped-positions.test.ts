import { createKernelStateMachine } from '@kimberlite/adapter';
import { stopAt } from '@kimberlite/replay';
import { encodeCommands } from '@kimberlite/wire';
import { expect, it } from 'vitest';

it('a replay stops at a position after a jump within one request', () => {
  const machine = createKernelStateMachine();
  const body = encodeCommands(
    [1, 2, 3, 4].map((tenantId) => ({ type: 'CreateTenant', tenantId, name: 'a', imported: tenantId === 2 })),
  );
  const request = { client: '1'.repeat(32), session: 1, op: 1, timestamp: 9_000, version: 4, body };
  const reached = [1, 5, 9_000, 9_001, 9_002].map(
    (position) => stopAt(machine, position).apply(machine.initial(), request).state.position,
  );
  expect(reached).toEqual([1, 9_000, 9_000, 9_001, 9_002]);
});
