// Checked by the compiler only. This file also compiles against release 0.2.0, so add nothing that needs a later one.
import { expectTypeOf } from 'vitest';
import {
  type AnyMachine,
  type Broadcast,
  broadcast,
  type CommandSchemas,
  defineMachine,
  type Machine,
  type MachineEffect,
  type Queries,
  type Transition,
  z,
} from '@kimberlite/machine';
import type {
  BroadcastOf,
  Called,
  CommandInput,
  CommandName,
  ErrorOf,
  MachineClient,
  MachineSubscription,
  ResultOf,
} from '../src/machine/index.ts';

declare const id: string;
declare const plain: Broadcast<number>;

// Broadcasts on different topics have one type.
const effects = [broadcast('a', id.length)];
effects.push(broadcast('b', 2), broadcast(id, 3), broadcast(`c:${id}`, 4), plain);
const templated = [broadcast(`c:${id}`, id.length)];
templated.push(...effects, plain, { type: 'Broadcast', topic: 'd', message: 5 });
expectTypeOf(broadcast('a', 1).topic).toEqualTypeOf<string>();
expectTypeOf(broadcast<number>('a', 1)).toEqualTypeOf<Broadcast<number>>();
export const onTopic = <Topic extends string>(topic: Topic): MachineEffect => broadcast(topic, 1);
export const annotated: ReturnType<typeof broadcast>[] = effects;

const depthOf = (state: number, limit: number, depth = 0): number =>
  depth < limit ? depthOf(state, limit, depth + 1) : state + depth;
const commands = { add: z.object({ by: z.int() }), name: z.object({}) };

const mixed = defineMachine({
  name: 'mixed',
  version: 1,
  initial: () => 0,
  commands,
  apply(state, command) {
    if (command.type === 'name') return { state, result: id, effects: [broadcast('names', { kind: 'name' })] };
    if (command.by < 0) return { error: 'Negative' };
    return { state, result: state, effects: [broadcast('sums', { kind: 'sum' })] };
  },
  queries: { sum: (state) => state, depthOf },
});

// A program may test for every member of the unions, whatever the command or topic.
declare const client: MachineClient<typeof mixed>;
for await (const { message } of client.subscribe('sums')) if (message.kind === 'name') break;
const named = await client.call('name', {});
if (named.ok) expectTypeOf(named.result).toEqualTypeOf<string | number>();
else expectTypeOf(named.error).toEqualTypeOf<'Negative'>();
expectTypeOf((await client.query('depthOf', 3)).value).toEqualTypeOf<number>();

// Unit tests call a definition directly.
mixed.apply(0, { type: 'add', by: 1 }, { timestamp: 1, position: 1, caller: { id } });
mixed.queries?.sum(0);
export const queries: Queries<number> | undefined = mixed.queries;
export const ask = (machine: AnyMachine): unknown => machine.queries?.['sum']?.(0 as never, 0 as never);

// Code that is generic in the machine.
export const call = <M extends AnyMachine, Name extends CommandName<M>>(
  each: MachineClient<M>,
  name: Name,
  input: CommandInput<M, Name>,
): Promise<Called<ResultOf<M>, ErrorOf<M>>> => each.call(name, input);
export const follow = <M extends AnyMachine>(each: MachineClient<M>): MachineSubscription<BroadcastOf<M>> =>
  each.subscribe('sums');
export const erase = <State, Commands extends CommandSchemas, Out, Reads>(
  machine: Machine<string, State, Commands, Out, Reads>,
): AnyMachine['queries'] => machine.queries;
export const keeping = <State>(initial: () => State) =>
  defineMachine({ name: 'keeping', version: 1, initial, commands: {}, apply: (state) => ({ state }) });
export const reading = <State>(initial: () => State, reads: Queries<State>) =>
  defineMachine({ name: 'reading', version: 1, initial, commands, apply: (state) => ({ state }), queries: reads });

// Explicit type arguments, a spread, and a machine without commands.
defineMachine<'typed', number, typeof commands, Transition<number, never>, unknown, unknown>({
  name: 'typed',
  version: 1,
  initial: () => 0,
  commands,
  apply: (state) => ({ state }),
});
const next = defineMachine({ ...mixed, version: 2, upgrade: { from: mixed, migrate: (old) => old } });
expectTypeOf<ErrorOf<typeof next>>().toEqualTypeOf<'Negative'>();
const empty = defineMachine({ name: 'e', version: 1, initial: () => 0, commands: {}, apply: () => ({ error: 'No' }) });
defineMachine({ ...empty, apply: (state) => ({ state: state + 1 }) });
export const redefine = <State, Out extends Transition<State, never>, Reads>(
  machine: Machine<'m', State, typeof commands, Out, Reads>,
): Machine<'m', State, typeof commands, Out, Reads> => defineMachine(machine);

// @ts-expect-error A query of another state.
defineMachine({ ...empty, queries: { length: (state: string) => state.length } });
