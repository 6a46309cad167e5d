import { isNatural, utf8Length } from '@kimberlite/base';
import { isRecord } from '@kimberlite/kernel';
import type { AnyMachine, ApplyContext } from '../definition.ts';
import { type HeldState, holdState, wasMutated } from './held-state.ts';
import { inboxChannel, type Message, topicChannel } from './history.ts';
import { depthMax, effectBytesMax, effectsMax, nameLengthMax, resultBytesMax } from './limits.ts';
import { type Installed, requireSynchronous } from './machine-state.ts';
import { seal } from './plain-data.ts';
import { isName } from './requests.ts';
import type { Timer } from './timers.ts';

// Runs the application's code for one command, and checks everything that it returns before any of it takes effect.

export type CheckedEffect =
  | ({ readonly type: 'message' } & Message)
  | ({ readonly type: 'set-timer' } & Timer)
  | { readonly type: 'cancel-timer'; readonly name: string };

export type CommandRun =
  | {
      readonly type: 'applied';
      readonly held: HeldState;
      /** The command's result as JSON, or null if it is undefined. */
      readonly json: string | null;
      readonly effects: readonly CheckedEffect[];
    }
  /** `apply` returned an error. */
  | { readonly type: 'declined'; readonly json: string | null }
  | { readonly type: 'invalid'; readonly problem: string };

type Fields = Readonly<Record<string, unknown>>;

/**
 * Encodes a result as JSON, or returns null for undefined. Throws if the value cannot be encoded or exceeds
 * `resultBytesMax`.
 */
export function resultJson(value: unknown): string | null {
  const json: string | undefined = JSON.stringify(value);
  if (json === undefined) return null;
  if (3 * json.length <= resultBytesMax || utf8Length(json) <= resultBytesMax) return json;
  throw new RangeError(`the result takes ${utf8Length(json)} bytes, but the limit is ${resultBytesMax}; return less`);
}

/**
 * Throws for invalid JSON. Deep nesting is refused too: whether it overflows a schema's stack would differ between
 * replicas.
 */
export function parseInput(json: string): unknown {
  const input: unknown = JSON.parse(json);
  if (json.length > 2 * depthMax) seal(input, 'input');
  return input;
}

function nameIn(effect: Fields, field: string): string {
  const name = effect[field];
  if (isName(name)) return name;
  throw new TypeError(`${field} of ${effect['type']} must be well-formed text of 1 to ${nameLengthMax} characters`);
}

/**
 * Converts a timer's deadline to a timestamp later than the current op's, even if the deadline has passed. A timer that
 * sets itself again would otherwise keep firing within one op.
 */
function deadlineUs(deadline: unknown, timestamp: number): number {
  const { at, afterMs }: Fields = isRecord(deadline) ? deadline : {};
  const wanted = at === undefined && typeof afterMs === 'number' ? timestamp + afterMs * 1000 : at;
  const atUs = typeof wanted === 'number' ? Math.max(Math.ceil(wanted), timestamp + 1) : null;
  if (isNatural(atUs)) return atUs;
  throw new TypeError('the deadline of SetTimer must be { afterMs } or { at }, with at in microseconds since 1970');
}

function timerCommand({ commands }: AnyMachine, command: unknown): string {
  const type = isRecord(command) ? command['type'] : undefined;
  if (typeof type === 'string' && Object.hasOwn(commands, type)) return JSON.stringify(command);
  throw new TypeError(`the command of SetTimer must have one of these types: ${Object.keys(commands).join(', ')}`);
}

function checkEffect(machine: AnyMachine, given: unknown, index: number, context: ApplyContext): CheckedEffect {
  const { position, timestamp } = context;
  const effect: Fields = isRecord(given) ? given : {};
  switch (effect['type']) {
    case 'Broadcast':
    case 'SendMessage': {
      const channel =
        effect['type'] === 'Broadcast' ? topicChannel(nameIn(effect, 'topic')) : inboxChannel(nameIn(effect, 'to'));
      return {
        type: 'message',
        channel,
        position,
        index,
        timestamp,
        json: JSON.stringify(effect['message']) ?? 'null',
      };
    }
    case 'SetTimer': {
      const atUs = deadlineUs(effect['deadline'], timestamp);
      return {
        type: 'set-timer',
        name: nameIn(effect, 'name'),
        atUs,
        command: timerCommand(machine, effect['command']),
      };
    }
    case 'CancelTimer':
      return { type: 'cancel-timer', name: nameIn(effect, 'name') };
    default:
      throw new TypeError(`effects.${index} must be a Broadcast, SendMessage, SetTimer or CancelTimer`);
  }
}

const bytesOf = (effect: CheckedEffect): number =>
  effect.type === 'message'
    ? utf8Length(effect.channel) + utf8Length(effect.json)
    : utf8Length(effect.name) + (effect.type === 'set-timer' ? utf8Length(effect.command) : 0);

function checkEffects(machine: AnyMachine, effects: unknown, context: ApplyContext): readonly CheckedEffect[] {
  if (effects === undefined) return [];
  if (!Array.isArray(effects) || effects.length > effectsMax) {
    throw new TypeError(`effects must be an array of at most ${effectsMax} effects`);
  }
  const checked = Array.from(effects, (effect, index) => checkEffect(machine, effect, index, context));
  const bytes = checked.reduce((sum, effect) => sum + bytesOf(effect), 0);
  if (bytes <= effectBytesMax) return checked;
  throw new RangeError(`the effects take ${bytes} bytes, but the limit is ${effectBytesMax}; send less in one command`);
}

/** Characters of an unknown name that a rejection repeats. */
const shownLengthMax = 64;

export const unknownName = (kind: string, name: string, known: object): string =>
  `there is no ${kind} ${JSON.stringify(name.slice(0, shownLengthMax))}; use one of: ${Object.keys(known).join(', ')}`;

/** The command for `apply`, or why there is none. */
function parseCommand(machine: AnyMachine, name: string, input: unknown, { caller }: ApplyContext): object | string {
  const schema = Object.hasOwn(machine.commands, name) ? machine.commands[name] : undefined;
  if (schema === undefined) return unknownName('command', name, machine.commands);
  if (caller !== null && machine.access?.[name] === 'timer') return `only a timer may issue ${name}`;
  const parsed = schema.safeParse(input);
  if (!parsed.success) {
    return parsed.error.issues
      .map(({ path, message }) => `${[name, ...path.map(String)].join('.')}: ${message}`)
      .join('; ');
  }
  if (!isRecord(parsed.data) || Object.hasOwn(parsed.data, 'type')) {
    throw new TypeError(`the schema of ${name} must give an object without a field named type`);
  }
  return { type: name, ...parsed.data };
}

/** Throws if the application's code throws or breaks a rule. */
export function runCommand(
  { machine, held }: Installed,
  name: string,
  input: unknown,
  context: ApplyContext,
): CommandRun {
  const command = parseCommand(machine, name, input, context);
  if (typeof command === 'string') return { type: 'invalid', problem: command };
  const returned = requireSynchronous(machine.apply(held.value as never, command as never, context), 'apply');
  if (wasMutated(machine, held)) throw new TypeError('apply changed the old state; return a changed copy instead');
  const { state, result, effects, error }: Fields = isRecord(returned) ? returned : {};
  if ((state === undefined) === (error === undefined) || (error !== undefined && effects !== undefined)) {
    throw new TypeError('apply must return either { state, result, effects } or { error }');
  }
  if (error !== undefined) return { type: 'declined', json: resultJson(error) };
  return {
    type: 'applied',
    held: state === held.value ? held : holdState(machine, state),
    json: resultJson(result),
    effects: checkEffects(machine, effects, context),
  };
}
