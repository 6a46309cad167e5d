import { isRecord } from '@kimberlite/kernel';
import type {
  AnyMachine,
  ApplyContext,
  CommandOf,
  CommandSchemas,
  HandledMachine,
  Machine,
  MachineDefinition,
  Transition,
} from './definition.ts';
import type { NamedCommand } from './effects.ts';

const keys = ['name', 'version', 'initial', 'commands', 'access', 'apply', 'queries', 'codec', 'upgrade'];
const accessLevels: readonly unknown[] = ['write', 'admin', 'timer'];

/**
 * A name has at most 32 characters. A node that refuses a peer for running another machine names both machines, and
 * that message must fit a 123-byte WebSocket close reason.
 */
export const machineNamePattern = /^[\w-]{1,32}$/;

const hasFunctions = (value: unknown, ...names: string[]): boolean =>
  typeof value === 'object' && value !== null && names.every((name) => typeof Reflect.get(value, name) === 'function');

const isVersion = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) > 0;

function problemOfCommands(commands: unknown, access: unknown = {}): string | null {
  if (!isRecord(commands)) return 'commands must be an object of zod schemas, such as { add: z.object({}) }';
  const notSchema = Object.keys(commands).find((name) => !hasFunctions(commands[name], 'safeParse'));
  if (notSchema !== undefined) return `commands.${notSchema} must be a zod schema, such as z.object({})`;
  if (!isRecord(access)) return "access must be an object, such as { close: 'timer' }";
  for (const [name, level] of Object.entries(access)) {
    if (!Object.hasOwn(commands, name)) return `access.${name} is not one of the commands`;
    if (!accessLevels.includes(level)) return `access.${name} must be 'write', 'admin' or 'timer'`;
  }
  return null;
}

function problemOfUpgrade(upgrade: unknown, name: string, version: number): string | null {
  if (!isRecord(upgrade) || !hasFunctions(upgrade, 'migrate')) return 'upgrade must have from and a migrate function';
  const { from, skips = [] } = upgrade;
  if (!isRecord(from) || from['name'] !== name || !(Number(from['version']) < version)) {
    return `upgrade.from must be a machine named "${name}" with a version below ${version}`;
  }
  if (!Array.isArray(skips) || !skips.every((each) => each > Number(from['version']) && each < version)) {
    return 'upgrade.skips must list versions between that of upgrade.from and this one';
  }
  const problem = problemOfMachine(from);
  return problem === null ? null : `upgrade.from: ${problem}`;
}

/** Why a value is not a valid machine, or null if it is one. */
export function problemOfMachine(value: unknown): string | null {
  if (!isRecord(value)) return 'a machine must be an object with name, version, initial, commands and apply';
  const { name, version, commands, access, queries = {}, codec, upgrade } = value;
  const unknown = Object.keys(value).find((key) => !keys.includes(key));
  if (unknown !== undefined) return `${unknown} is not an option; valid options are ${keys.join(', ')}`;
  if (typeof name !== 'string' || !machineNamePattern.test(name)) return 'name must be 1 to 32 letters, digits, _ or -';
  if (!isVersion(version)) return 'version must be a positive integer';
  if (!hasFunctions(value, 'initial')) return 'initial must be a function that returns the first state';
  if (!hasFunctions(value, 'apply')) return 'apply must be a function, or an object with one for each command';
  if (!isRecord(queries) || !hasFunctions(queries, ...Object.keys(queries))) {
    return 'queries must be an object of functions';
  }
  if (codec !== undefined && !hasFunctions(codec, 'encode', 'decode'))
    return 'codec must have encode and decode functions';
  return (
    problemOfCommands(commands, access) ?? (upgrade === undefined ? null : problemOfUpgrade(upgrade, name, version))
  );
}

/** The versions that a machine can run, oldest first. */
export const versionsOf = (machine: AnyMachine): readonly AnyMachine[] =>
  machine.upgrade === undefined ? [machine] : [...versionsOf(machine.upgrade.from), machine];

function problemOfHandlers(handlers: Readonly<Record<string, unknown>>, commands: object): string | null {
  const unknown = Object.keys(handlers).find((name) => !Object.hasOwn(commands, name));
  if (unknown !== undefined) return `apply.${unknown} is not one of the commands`;
  const missing = Object.keys(commands).find((name) => !Object.hasOwn(handlers, name) || !hasFunctions(handlers, name));
  return missing === undefined ? null : `apply.${missing} must be a function, because ${missing} is a command`;
}

const invalid = (problem: string): TypeError => new TypeError(`defineMachine: ${problem}.`);

function checked(machine: unknown): AnyMachine {
  const problem = problemOfMachine(machine);
  if (problem !== null) throw invalid(problem);
  return machine as AnyMachine;
}

/** Combines a machine's handlers into one `apply`, which is the form that nodes of every release can run. */
function withSingleApply(definition: object, handlers: Readonly<Record<string, unknown>>): AnyMachine {
  const apply = (state: unknown, command: NamedCommand, context: ApplyContext): unknown =>
    (handlers[command.type] as typeof apply)(state, command, context);
  const machine = checked({ ...definition, apply });
  const problem = problemOfHandlers(handlers, machine.commands);
  if (problem !== null) throw invalid(problem);
  return machine;
}

/**
 * Defines a replicated state machine. Make it the default export of a module, and run it with
 * `kimberlite dev --machine`.
 * @throws `TypeError` for an invalid definition.
 * @example
 * export default defineMachine({
 *   name: 'counter',
 *   version: 1,
 *   initial: () => ({ count: 0 }),
 *   commands: { add: z.object({ by: z.int() }) },
 *   apply: { add: ({ count }, { by }) => ({ state: { count: count + by }, result: count + by }) },
 *   queries: { count: ({ count }) => count },
 * });
 */
export function defineMachine<
  const Name extends string,
  State,
  Commands extends CommandSchemas,
  const Out extends Transition<NoInfer<State>, CommandOf<NoInfer<Commands>, 'input'>>,
  Reads,
  OldState,
  Apply = unknown,
>(
  machine: MachineDefinition<Name, State, Commands, Out, Reads, OldState, Apply>,
): Apply extends (...args: never) => unknown
  ? Machine<Name, State, Commands, Out, Reads, OldState>
  : unknown extends Apply
    ? Machine<Name, State, Commands, Out, Reads, OldState>
    : HandledMachine<Name, State, Commands, Apply, Reads, OldState>;
export function defineMachine(machine: unknown): unknown {
  return isRecord(machine) && isRecord(machine['apply'])
    ? withSingleApply(machine, machine['apply'])
    : checked(machine);
}
