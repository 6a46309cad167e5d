import { isInForce, utf8Length } from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import { type Applied } from '@kimberlite/vsr';
import { packStable } from '@kimberlite/wire';
import type { MachineCaller } from '../definition.ts';
import { type Call, inputOf } from './calls.ts';
import type { Entries } from './entries.ts';
import { detached, undoMutation } from './held-state.ts';
import { type History, withMessage } from './history.ts';
import { rejectionLengthMax, resultBytesMax, timersPerOpMax, timersSizeMax } from './limits.ts';
import {
  describeThrown,
  type Installed,
  machineAlert,
  type MachineEffect,
  type MachineState,
  type Program,
} from './machine-state.ts';
import { type CheckedEffect, type CommandRun, parseInput, runCommand } from './run-command.ts';
import { nextTimer, withoutTimer, withTimer } from './timers.ts';

type When = Pick<KernelState, 'op' | 'timestamp'> & { readonly version?: number };

/**
 * The fixed messages that the session table stores for rejected commands. The detailed messages come from V8 and zod
 * and may differ between replicas, so they must stay out of replicated state.
 */
const storedMessages = {
  invalid: 'The command does not match a schema of the machine, or only a timer may issue it.',
  failed: "The machine failed on the command; see the primary's log.",
  'reply-full': 'The results of the commands that were sent together exceed the reply limit; send this one again.',
} as const;

type Rejected = { readonly type: keyof typeof storedMessages; readonly problem: string };
type Accepted = Exclude<CommandRun, { readonly type: 'invalid' }>;
/** What a reply needs of an accepted command. It must not keep that command's state alive until the request ends. */
type Answer = Pick<Accepted, 'type' | 'json'>;

export function rejectionOf(type: Rejected['type'], text: string) {
  // The pattern replaces lone surrogates, which have no UTF-8.
  const message = text.slice(0, rejectionLengthMax).replace(/\p{Surrogate}/gu, '\uFFFD');
  return type === 'invalid'
    ? ({ code: 'InvalidCommand', message, retryable: false, path: '' } as const)
    : ({ code: 'StateTransitionFailed', message, retryable: type === 'reply-full', reason: type } as const);
}

export const movedTo = (kernel: KernelState, position: number, { op, timestamp }: When): KernelState => ({
  ...kernel,
  position,
  op,
  timestamp,
});

/** Applies the commands of one request. Each takes a position, even if it is rejected. */
class Run {
  position: number;
  installed: Installed;
  timers: Entries;
  readonly effects: MachineEffect[] = [];
  private readonly program: Program;
  private readonly before: MachineState;
  private readonly when: When;
  private history: History;
  private resultBytes = 0;

  constructor(program: Program, state: MachineState, installed: Installed, when: When) {
    this.program = program;
    this.before = state;
    this.when = when;
    this.installed = installed;
    this.position = state.kernel.position;
    this.timers = state.timers;
    this.history = state.history;
  }

  call(call: Call): Answer | Rejected {
    this.position += 1;
    let fields: unknown;
    try {
      fields = parseInput(inputOf(call));
    } catch (error) {
      return { type: 'invalid', problem: describeThrown(error, 'message') };
    }
    const run = this.attempt(call.name, fields, { id: call.caller });
    if (run.type !== 'applied' && run.type !== 'declined') return run;
    const bytes = utf8Length(run.json ?? '');
    if (this.resultBytes + bytes > resultBytesMax) return { type: 'reply-full', problem: storedMessages['reply-full'] };
    this.resultBytes += bytes;
    this.commit(run);
    return { type: run.type, json: run.json };
  }

  /**
   * Fires the earliest timer if it is due. The timer is removed even if its command fails, so it cannot fail for ever.
   */
  fire(): boolean {
    const timer = nextTimer(this.timers);
    if (timer === null || timer.atUs > this.when.timestamp) return false;
    this.position += 1;
    this.timers = withoutTimer(this.timers, timer.name);
    const { type, ...fields } = JSON.parse(timer.command) as { readonly type: string };
    const run = this.attempt(type, fields, null);
    if (run.type === 'applied') this.commit(run);
    else if (run.type === 'invalid') this.alert(`timer ${JSON.stringify(timer.name)} is invalid: ${run.problem}`);
    else if (run.type === 'declined') {
      const error = (run.json ?? '').slice(0, rejectionLengthMax);
      const message = `at position ${this.position}, timer ${JSON.stringify(timer.name)} was dropped, because ${type} returned the error ${error}`;
      this.effects.push({ type: 'TriggerAlert', alert: 'TimerDeclined', message });
    }
    return true;
  }

  finish(reply: Uint8Array, storedReply: Uint8Array): Applied<MachineState, MachineEffect> {
    const { before, installed, timers, history, effects } = this;
    const kernel = movedTo(before.kernel, this.position, this.when);
    const state = { kernel, installed, failedVersion: before.failedVersion, timers, history };
    const applied = { state, reply, storedReply, effects };
    return timers === before.timers ? applied : { dueChanged: true, ...applied };
  }

  private alert(text: string): void {
    this.effects.push(machineAlert(`at position ${this.position}, ${text}`));
  }

  private attempt(name: string, input: unknown, caller: MachineCaller | null): Accepted | Rejected {
    const { installed, position } = this;
    const context = { timestamp: this.when.timestamp, position, caller };
    try {
      const run = this.program.guard(() => runCommand(installed, name, input, context), this.when.version ?? 1);
      if (this.timers.size > timersSizeMax && run.type === 'applied' && run.effects.some(isSetTimer)) {
        throw new RangeError(`the pending timers exceed the limit of ${timersSizeMax} bytes; cancel some first`);
      }
      return run;
    } catch (error) {
      undoMutation(installed.machine, installed.held);
      this.alert(`the machine failed on ${name}, which changed nothing: ${describeThrown(error, 'stack')}`);
      return { type: 'failed', problem: `the machine failed on ${name}: ${describeThrown(error, 'message')}` };
    }
  }

  private commit(run: Accepted): void {
    if (run.type === 'declined') return;
    this.installed = { machine: this.installed.machine, held: run.held };
    for (const effect of run.effects) {
      if (effect.type === 'set-timer') this.timers = withTimer(this.timers, effect);
      else if (effect.type === 'cancel-timer') this.timers = withoutTimer(this.timers, effect.name);
      else {
        this.history = withMessage(this.history, effect, isInForce('elastic-history', this.when.version ?? 1));
        this.effects.push({ type: 'BroadcastMessage', topic: effect.channel });
      }
    }
  }
}

const isSetTimer = ({ type }: CheckedEffect): boolean => type === 'set-timer';

const isAccepted = (end: Answer | Rejected): end is Answer => end.type === 'applied' || end.type === 'declined';

/**
 * Encodes one outcome as a line of a compact reply: the result's JSON, or `!` and the error's JSON. This is
 * unambiguous, because the JSON has no line breaks and never starts with `!`.
 */
const lineOf = ({ type, json }: Answer): string => (type === 'applied' ? (json ?? '') : `!${json ?? ''}`);

/**
 * Applies the commands of a request, and encodes the reply like one for table commands. An error that `apply` returns
 * is encoded as a result, not a rejection, because it is the machine's own answer.
 */
export function applyCalls(
  program: Program,
  state: MachineState,
  installed: Installed,
  calls: readonly Call[],
  when: When,
): Applied<MachineState, MachineEffect> {
  const run = new Run(program, state, installed, when);
  const first = run.position + 1;
  const { op, timestamp } = when;
  const ends = calls.map((call) => run.call(call));
  if (ends.length > 0 && ends.every(isAccepted)) {
    const reply = packStable([first, op, timestamp, ends.map(lineOf).join('\n')]);
    return run.finish(reply, reply);
  }
  const packWith = (messageOf: (end: Rejected) => string): Uint8Array =>
    packStable(
      ends.map((end, i) =>
        isAccepted(end)
          ? [first + i, op, timestamp, false, end.type === 'applied' ? { json: end.json } : { error: end.json }]
          : [first + i, rejectionOf(end.type, messageOf(end))],
      ),
    );
  return run.finish(
    packWith(({ problem }) => problem),
    packWith(({ type }) => storedMessages[type]),
  );
}

/** By how much a call would enlarge the application's state and timers now. Changes nothing. */
export function trialGrowth(program: Program, state: MachineState, call: Call): number {
  const { installed, kernel, timers } = state;
  if (installed === null) return 0;
  const { machine, held } = installed;
  try {
    const run = new Run(program, state, { machine, held: detached(machine, held) }, kernel);
    run.call(call);
    return run.installed.held.size - held.size + run.timers.size - timers.size;
  } catch {
    // Only the machine's codec can throw here. It will also throw when the command is applied, so the state will not
    // grow.
    return 0;
  }
}

/** The reply to a command of the primary, which has no client. */
export const noReply = new Uint8Array(0);

export function fireTimers(
  program: Program,
  state: MachineState,
  installed: Installed,
  when: When,
): Applied<MachineState, MachineEffect> {
  const run = new Run(program, state, installed, when);
  for (let fired = 0; fired < timersPerOpMax; fired++) if (!run.fire()) break;
  // Change nothing if no timer was due. A new primary may propose the command again after the timers have fired.
  if (run.position === state.kernel.position) return { state, reply: noReply, effects: [] };
  return run.finish(noReply, noReply);
}
