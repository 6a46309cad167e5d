import { expect, test } from 'vitest';
import { defineMachine, z } from '../src/index.ts';
import { TestReplica } from './replica.ts';

const commands = { add: z.object({ by: z.int() }), who: z.object({}) };
const base = { name: 'counter', version: 1, initial: () => 0, commands };

test('each command runs its own function, with the outcome of a single apply', () => {
  const handled = defineMachine({
    ...base,
    apply: {
      add: (count, { by }) => (by < 0 ? { error: 'Negative' } : { state: count + by }),
      who: (state, { type }, { caller }) => ({ state, result: [type, caller?.id] }),
    },
  });
  const single = defineMachine({
    ...base,
    apply(state, command, { caller }) {
      if (command.type === 'who') return { state, result: [command.type, caller?.id] };
      return command.by < 0 ? { error: 'Negative' } : { state: state + command.by };
    },
  });
  const replica = new TestReplica(handled).propose();
  replica.call('add', { by: 2 });
  expect(replica.call('add', { by: -1 })).toEqual({ error: '"Negative"' });
  expect(replica.call('who')).toEqual({ json: '["who","ada"]' });
  expect(replica.value).toBe(2);
  expect(new TestReplica(single).replay(replica).hash).toBe(replica.hash);
});

const handler = (state: number) => ({ state });

test.each([
  [{ apply: { add: handler } }, 'apply.who must be a function'],
  [{ apply: { add: handler, who: 1 } }, 'apply.who must be a function'],
  [{ apply: { add: handler, who: handler, remove: handler } }, 'apply.remove is not one of the commands'],
  [{ apply: {}, commands: { toString: z.object({}) } }, 'apply.toString must be a function'],
  [{ apply: {}, commands: null }, 'commands must be an object'],
  [{ apply: [] }, 'apply must be a function'],
])('%j is refused', (fields, message) => {
  expect(() => defineMachine({ ...base, ...fields } as never)).toThrow(message);
});
