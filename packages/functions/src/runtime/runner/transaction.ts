import { type Feature, features, isInForce } from '@kimberlite/base';
import { convertInput, encodeValue, type TableDefinition, untyped } from '@kimberlite/client/internal';
import { needsVersion } from '@kimberlite/wire';
import type { CallTiming, CallerOrVisitor, ChannelHandle, RevokeOptions, StartOptions } from '../../context.ts';
import type { Functions } from '../../definition.ts';
import { nextCronTime } from '../cron/cron.ts';
import { parseInput } from '../input/parse-input.ts';
import type { Sandbox } from '../sandbox/ports.ts';
import { preparedTable } from '../tables/prepared-table.ts';
import type { Session } from '../tables/session.ts';
import { TableHandle } from '../tables/table-handle.ts';
import { type ModuleChannels, storedMessage } from './module-channels.ts';

/** What a transaction needs of the loaded module. */
export interface Module {
  readonly find: (name: string) => Functions[string] | undefined;
  readonly channels: ModuleChannels;
}

const startOptions: readonly string[] = ['attempts', 'backoffMs', 'afterMs', 'at'] satisfies (keyof StartOptions)[];

/**
 * The members of a `Schedule` command that a handler may not pass, because they are set by an import or by the runtime.
 */
const importedMembers = ['origin', 'scheduledAt', 'failed'];

/**
 * The longest expected delay between an op's timestamp and its handlers. A longer one means that log time is behind the
 * wall clock.
 */
const opAgeUsMax = 250_000;

/** A handler's `tx`. `context.ts` has its public types. */
export class Transaction {
  readonly #session: Session;
  readonly #module: Module;
  readonly #timestamp: number;
  readonly #caller: CallerOrVisitor;
  readonly #sandbox: Sandbox;

  constructor(session: Session, module: Module, timestamp: number, caller: CallerOrVisitor, sandbox: Sandbox) {
    this.#sandbox = sandbox;
    this.#caller = caller;
    this.#session = session;
    this.#module = module;
    this.#timestamp = timestamp;
  }

  table(table: string | TableDefinition): TableHandle {
    return new TableHandle(this.#session, preparedTable(table, this.#session.tables.nulls));
  }

  publish(topic: string, message: unknown): void {
    this.#session.step(() => this.#session.write({ type: 'Publish', topic, message }));
  }

  send(inbox: string, given: unknown): void {
    this.#session.step(() => {
      const declared = this.#module.channels.inbox;
      this.#session.write({ type: 'Send', inbox, message: declared ? storedMessage(declared, given) : given });
    });
  }

  channel(definition: object, parameters: unknown): ChannelHandle<unknown> {
    const session = this.#session;
    return session.step(() => {
      const { channels } = this.#module;
      const channel = channels.find(definition);
      if (channel === undefined) throw new TypeError('channel: pass a channel that is listed in defineFunctions');
      const address = channels.addressOf(channel, parameters);
      const type = 'topic' in address ? 'Publish' : 'Send';
      const write = (message: unknown): unknown =>
        session.write({ type, ...address, message: storedMessage(channel, message) });
      return { publish: (message) => void session.step(() => write(message)) };
    });
  }

  cancel(timer: string): unknown {
    return this.#session.step(() => this.#session.write({ type: 'Cancel', timer }));
  }

  schedule(timer: string, timing: CallTiming, name: string, given?: unknown): unknown {
    return this.#session.step(() => {
      // Check the mutation and its input now, because no caller would see the error when the timer fires.
      const target = this.#module.find(name);
      if (target?.kind !== 'mutation') throw new TypeError(`schedule: the module has no mutation named "${name}"`);
      const input = encodeValue(given);
      const parsed = parseInput(target.input, input);
      if (!parsed.ok) throw new TypeError(`schedule: "${name}" would refuse its ${parsed.error.message}`);
      const { cron, timeZone, ...rest } = timing;
      const at = cron === undefined ? {} : { at: this.#firstTime(cron, timing) };
      const origin = this.#session.ids?.next(name, timer, input);
      const imported = importedMembers.find((member) => Reflect.get(rest, member) !== undefined);
      if (imported !== undefined) throw new TypeError(`schedule: ${imported} is not an option`);
      const command = { ...rest, ...at, origin, type: 'Schedule', timer, call: { name, input, cron, timeZone } };
      return this.#session.write(convertInput(command, untyped));
    });
  }

  start(name: string, given?: unknown, options: StartOptions = {}): unknown {
    return this.#session.step(() => {
      const target = this.#module.find(name);
      if (target?.kind !== 'action') throw new TypeError(`start: the module has no action named "${name}"`);
      const unknown = Object.keys(options).find((option) => !startOptions.includes(option));
      if (unknown !== undefined)
        throw new TypeError(`start: ${unknown} is not an option; the options are ${startOptions.join(', ')}`);
      const input = encodeValue(given);
      const parsed = parseInput(target.input, input);
      if (!parsed.ok) throw new TypeError(`start: "${name}" would refuse its ${parsed.error.message}`);
      const runId = this.#session.ids?.next(name, input);
      const command = { ...options, type: 'StartAction', name, input, caller: this.#caller, runId };
      const result = this.#writeSince('actions', 'start', convertInput(command, untyped));
      return runId === undefined ? result : { runId };
    });
  }

  retryTimer(timer: string): unknown {
    return this.#session.step(() => this.#writeSince('failed-timers', 'retryTimer', { type: 'RetryTimer', timer }));
  }

  retryAction(runId: string): unknown {
    return this.#session.step(() => this.#writeSince('actions', 'retryAction', { type: 'RetryAction', runId }));
  }

  cancelAction(runId: string): unknown {
    return this.#session.step(() => this.#writeSince('actions', 'cancelAction', { type: 'CancelAction', runId }));
  }

  revokeTokens(options: RevokeOptions): void {
    this.#session.step(() => {
      const { subject, session, ttlMs, ...others } = options ?? {};
      if ((subject === undefined) === (session === undefined) || Object.keys(others).length > 0)
        throw new TypeError('revokeTokens: pass either { subject } or { session }, and optionally ttlMs');
      const named = session === undefined ? { subject, at: this.#tokenTime() } : { sessions: [session].flat() };
      this.#writeSince('sign-outs', 'revokeTokens', { type: 'SignOut', ttlMs, ...named });
    });
  }

  /**
   * The current time for comparing with tokens. Their issue time comes from the wall clock, from which log time can
   * differ, as after a test's `advanceTime`.
   */
  #tokenTime(): number {
    const wallMs = this.#sandbox.wallMs?.();
    const wallUs = wallMs === undefined ? this.#timestamp : wallMs * 1000;
    return wallUs < this.#timestamp || wallUs > this.#timestamp + opAgeUsMax ? wallUs : this.#timestamp;
  }

  #writeSince(feature: Feature, method: string, command: object): unknown {
    const { recording } = this.#session;
    if (recording !== null && !isInForce(feature, recording.version))
      throw new Error(needsVersion(`tx.${method}`, features[feature]).message);
    return this.#session.write(command);
  }

  #firstTime(cron: string, { at, afterMs, everyMs, timeZone }: CallTiming): number {
    if ((at ?? afterMs ?? everyMs) !== undefined)
      throw new TypeError('schedule: cron excludes at, afterMs and everyMs');
    const first = nextCronTime(cron, this.#timestamp, timeZone);
    if (first === null) throw new TypeError(`schedule: the cron schedule "${cron}" is never due`);
    return first;
  }
}
