import fc from 'fast-check';
import { expect, test } from 'vitest';
import { commandDefinitions } from '../../language/src/commands/command-definitions.ts';
import { applyCommitted, initialState, stateHash, WorkEstimate } from '../src/index.ts';
import { accept, commands, committed, seeding } from './arbitrary.ts';

const rows = Array.from({ length: 1_100 }, (_, i) => ({ id: 1_000 + i, must: 1_000 + i, name: `${i % 3}` }));

test('any valid command has an estimate, which leaves the state as it is', () => {
  const seeds = [...seeding, { type: 'InsertMany', tenantId: 1, table: 'a', rows }].map(accept);
  let state = initialState();
  for (const entry of committed(state, seeds)) state = applyCommitted(state, { ...entry, version: 3 }).state;
  const hash = stateHash(state);
  let searches = 0;
  fc.assert(
    fc.property(commands(60), (list) => {
      for (const command of list) {
        const estimate = new WorkEstimate(state);
        if (commandDefinitions[command.type].access !== 'internal') estimate.add(command);
        expect(Number.isFinite(estimate.work)).toBe(true);
        if (estimate.isBulk) searches++;
      }
    }),
    { numRuns: 40, seed: 20261226 },
  );
  expect(searches).toBeGreaterThan(20);
  expect(stateHash(state)).toBe(hash);
});
