// Checked by the compiler only: the client's types follow from the machine's definition.
import { expectTypeOf } from 'vitest';
import { broadcast, defineMachine, sendMessage, setTimer, z } from '@kimberlite/machine';
import { connectMachine } from '../src/machine/index.ts';

const counter = defineMachine({
  name: 'counter',
  version: 1,
  initial: () => ({ count: 0 }),
  commands: { add: z.object({ by: z.int().default(1) }), reset: z.object({}) },
  apply({ count }, command) {
    if (command.type === 'reset') return { state: { count: 0 } };
    if (command.by < 0) return { error: 'Negative' };
    const effects = [
      broadcast('counts', { count }),
      sendMessage('ada', 'hello'),
      setTimer('t', { afterMs: 1 }, { type: 'reset' }),
    ];
    return { state: { count: count + command.by }, result: count, effects };
  },
  queries: { count: ({ count }) => count, isAbove: ({ count }, limit: number) => count > limit },
});

const client = await connectMachine<typeof counter>({ machine: 'counter', endpoints: [] });
const called = await client.call('add', {});
if (called.ok) expectTypeOf(called.result).toEqualTypeOf<number | undefined>();
else expectTypeOf(called.error).toEqualTypeOf<'Negative'>();
expectTypeOf((await client.query('count')).value).toEqualTypeOf<number>();
expectTypeOf((await client.query('isAbove', 1)).value).toEqualTypeOf<boolean>();
for await (const { message } of client.subscribe('counts'))
  expectTypeOf(message).toEqualTypeOf<{ readonly count: number }>();
for await (const { message } of client.messages()) expectTypeOf(message).toEqualTypeOf<'hello'>();

// @ts-expect-error Another machine's name.
await connectMachine<typeof counter>({ machine: 'other', endpoints: [] });
// @ts-expect-error An unknown command.
await client.call('remove', {});
// @ts-expect-error A field of the wrong type.
await client.call('add', { by: '1' });
// @ts-expect-error An unknown query.
await client.query('total');
// @ts-expect-error A missing input.
await client.query('isAbove');

defineMachine({
  name: 'counter',
  version: 2,
  initial: () => 0,
  commands: {},
  apply: (state) => ({ state }),
  upgrade: { from: counter, migrate: (old) => old.count },
});
