import { applyCommitted, type CommandInput, initialState, type KernelState, validate } from '@kimberlite/kernel';
import { expect, test } from 'vitest';
import { projections } from '../src/checkers/projections.ts';
import { createProjections } from '../src/workloads/projections.ts';
import { runSeed } from '../src/run.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

const rows = { tenantId: 1, table: 'rows' } as const;

function stateWith(values: readonly string[]): KernelState {
  const commands: readonly CommandInput[] = [
    { type: 'CreateTenant', tenantId: 1, name: 'sim' },
    { type: 'CreateTable', ...rows, columns: { id: 'int', value: 'text' }, primaryKey: ['id'] },
    ...createProjections(1),
    ...values.map((value, id) => ({ type: 'Insert', ...rows, row: { id, value } }) as const),
  ];
  return commands.reduce((state, input) => {
    const command = validate(input);
    if (!command.ok) throw new Error(command.error.message);
    const position = state.position + 1;
    const entry = { position, op: position, timestamp: position, session: 1, command: command.value };
    return applyCommitted(state, entry).state;
  }, initialState());
}

/** The checker's failures for a replica that continues from this state. */
function judge(state: KernelState): readonly string[] {
  const said: string[] = [];
  const world = { flips: { has: () => false } } as unknown as Parameters<typeof projections>[0];
  projections(world, 1, (_, message) => void said.push(message)).restored?.(2, state);
  return said;
}

test('a projection that has missed a write is noticed', () => {
  const state = stateWith(['a', 'b']);
  expect(judge(state)).toEqual([]);
  expect(judge(initialState())).toEqual([]);
  const said = judge({ ...state, projections: stateWith(['a']).projections });
  expect(said).toHaveLength(2);
  expect(said[0]).toMatch(/replica 2 shows .*"n":1.* in together; expected .*"n":2/);
});

test('projections outlive crashes and checkpoints', () => {
  const workload = {
    keys: 4,
    window: 2,
    thinkUs: 30_000,
    plenty: 200,
    readRate: 0.1,
    sharedRate: 0,
    projections: true,
  };
  const plan = { clients: ['sdk', 'plain'] as const, workload, checkpointInterval: 16 };
  const { failure } = runSeed(1, { nodes: 3, seconds: 2, faults: ['crash', 'lose-machine'], plan }, platformHasher);
  expect(failure).toBeNull();
});
