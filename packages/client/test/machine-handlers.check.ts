// Checked by the compiler only: with a function for each command, the client's types are per command and per topic.
import { expectTypeOf } from 'vitest';
import { broadcast, defineMachine, type MachineCaller, sendMessage, setTimer, z } from '@kimberlite/machine';
import { type Called, connectMachine, type MachineSubscription } from '../src/machine/index.ts';

interface State {
  readonly rooms: readonly string[];
}

const announce = (room: string) => broadcast('rooms', { room });

const chat = defineMachine({
  name: 'chat',
  version: 1,
  initial: (): State => ({ rooms: [] }),
  commands: {
    open: z.object({ room: z.string() }),
    say: z.object({ room: z.string(), text: z.string().default('') }),
    reset: z.object({}),
  },
  access: { reset: 'admin' },
  apply: {
    open(state, { room }) {
      if (state.rooms.includes(room)) return { error: { code: 'Exists' } };
      const count = state.rooms.length + 1;
      const effects = [announce(room), broadcast('count', count), broadcast('size', count)];
      return { state: { rooms: [...state.rooms, room] }, result: count, effects };
    },
    say(state, { room, text }, { caller }) {
      if (caller === null) return { error: 'NoCaller' };
      if (!state.rooms.includes(room)) return { error: { code: 'NoRoom', room } };
      return {
        state,
        result: { text },
        effects: [
          broadcast(`room:${room}`, text),
          broadcast(`user:${caller.id}`, [room, text]),
          sendMessage(caller.id, 'sent'),
          setTimer('reset', { afterMs: 1 }, { type: 'reset' }),
        ],
      };
    },
    reset: () => ({ state: { rooms: [] }, effects: [{ type: 'Broadcast', topic: 'size', message: null }] }),
  },
  queries: {
    rooms: ({ rooms }) => rooms,
    me: (_state, _input, { caller }) => caller,
    isMe: (_state, id: string, { caller }) => caller.id === id,
  },
});

const client = await connectMachine<typeof chat>({ machine: 'chat', endpoints: [] });
declare const room: string;
declare function messageOf<Message>(subscription: MachineSubscription<Message>): Message;
declare function outcomeOf<Result, Error>(called: Promise<Called<Result, Error>>): [Result, Error];

expectTypeOf(outcomeOf(client.call('open', { room }))).toEqualTypeOf<[number, { readonly code: 'Exists' }]>();
const said = await client.call('say', { room });
if (said.ok) expectTypeOf(said.result).toEqualTypeOf<{ readonly text: string }>();
else expectTypeOf(said.error).toEqualTypeOf<'NoCaller' | { readonly code: 'NoRoom'; readonly room: string }>();
expectTypeOf(outcomeOf(client.call('reset', {}))).toEqualTypeOf<[undefined, never]>();

expectTypeOf(messageOf(client.subscribe('rooms'))).toEqualTypeOf<{ readonly room: string }>();
expectTypeOf(messageOf(client.subscribe('count'))).toEqualTypeOf<number>();
expectTypeOf(messageOf(client.subscribe('size'))).toEqualTypeOf<number | null>();
expectTypeOf(messageOf(client.subscribe('room:hall'))).toEqualTypeOf<string>();
expectTypeOf(messageOf(client.subscribe(`room:${room}`))).toEqualTypeOf<string>();
expectTypeOf(messageOf(client.subscribe(`user:${room}`))).toEqualTypeOf<readonly [string, string]>();
type AnyMessage = { readonly room: string } | number | null | string | readonly [string, string];
expectTypeOf(messageOf(client.subscribe(room))).toEqualTypeOf<AnyMessage>();
expectTypeOf(messageOf(client.subscribe('other'))).toEqualTypeOf<AnyMessage>();
expectTypeOf(messageOf(client.messages())).toEqualTypeOf<'sent'>();

expectTypeOf((await client.query('rooms')).value).toEqualTypeOf<readonly string[]>();
expectTypeOf((await client.query('me')).value).toEqualTypeOf<MachineCaller>();
expectTypeOf((await client.query('isMe', 'ada')).value).toEqualTypeOf<boolean>();

const base = { name: 'n', version: 1, initial: () => 0, commands: { add: z.object({ by: z.int() }) } } as const;

// A broadcast on a computed topic can reach every subscription.
const relay = defineMachine({
  ...base,
  apply: { add: (state, { by }) => ({ state, effects: [broadcast('sum', by), broadcast(room, room)] }) },
});
const relayed = await connectMachine<typeof relay>({ machine: 'n', endpoints: [] });
expectTypeOf(messageOf(relayed.subscribe('sum'))).toEqualTypeOf<number | string>();

// Either form may follow the other, and a single `apply` has the caller in its queries too.
const second = defineMachine({
  ...base,
  apply: (state) => ({ state }),
  queries: { me: (state, _input, { caller }) => `${caller.id} ${state.toFixed()}` },
  upgrade: { from: chat, migrate: ({ rooms }) => rooms.length },
});
defineMachine({
  ...base,
  apply: { add: (state) => ({ state }) },
  upgrade: { from: second, migrate: (old) => old + 1 },
});

// @ts-expect-error A command without a function.
defineMachine({ ...base, apply: {} });
// @ts-expect-error A state of another type.
defineMachine({ ...base, apply: { add: () => ({ state: 'text' }) } });
// @ts-expect-error A field that the command lacks.
defineMachine({ ...base, apply: { add: (_state, { to }) => ({ state: to }) } });
// @ts-expect-error A timer with an unknown command.
defineMachine({ ...base, apply: { add: (state) => ({ state, effects: [setTimer('t', { at: 1 }, { type: 'x' })] }) } });
