import { isNatural, isWellFormed } from '@kimberlite/base';
import type { AnyMachine } from '@kimberlite/machine';
import { machineCallEncoder, pack } from '@kimberlite/wire/client';
import type { ReadOptions } from '../calls/call-types.ts';
import { answerText, cachedEncoders } from '../calls/named-calls.ts';
import { answerOf, levelOf } from '../calls/read-results.ts';
import { type CallOptions, invalidOption, isSignal } from '../driver/call-options.ts';
import { type Driver, orThrow } from '../driver/driver.ts';
import { failure, KimberliteError } from '../session/failure.ts';
import { resync } from '../session/watch-session.ts';
import { Watch, type WatchOptions, type WatchStart } from '../watch/watch.ts';
import type {
  Answered,
  Called,
  CommandError,
  CommandInput,
  CommandName,
  CommandResult,
  DirectMessageOf,
  MachineSubscription,
  QueryInput,
  QueryName,
  QueryValue,
  TopicMessage,
} from './machine-types.ts';

/**
 * The timeout of the query that starts a subscription. It outlasts a failover, and leaves time for the commands that
 * wait for it.
 */
const beginMs = 15_000;

const parse = <T>(json: unknown): T => (typeof json === 'string' ? JSON.parse(json) : undefined) as T;

function jsonOf(input: unknown): string | null {
  try {
    return JSON.stringify(input) ?? null;
  } catch (error) {
    throw new KimberliteError(invalidOption(`input: must be a JSON value (${String(error)})`));
  }
}

/**
 * Checks a name before it is sent. A node refuses a whole request for one malformed name, including the other calls in
 * it.
 */
function checkName(what: string, name: unknown): void {
  if (typeof name === 'string' && name !== '' && isWellFormed(name)) return;
  throw new KimberliteError(invalidOption(`${what}: must be non-empty, well-formed text`));
}

/** Asks for the name of the cluster's machine and the version in force. */
export const describeQuery = (): Uint8Array => pack({ type: 'Ask', name: null, input: null });

/** A client of an application's machine, returned by `connectMachine`. Calls take effect in the order issued. */
export class MachineClient<M extends AnyMachine> {
  /** The `caller.id` that `apply` and queries see: the subject of the token, or `anonymous:` and a random id. */
  readonly id: string;
  private readonly driver: Driver;
  private readonly encoderOf = cachedEncoders((name) => {
    checkName('command', name);
    return machineCallEncoder(name, this.id);
  });

  constructor(driver: Driver, id: string) {
    this.driver = driver;
    this.id = id;
  }

  /**
   * Applies a command exactly once, also across a failover. Resolves with the result or the error that `apply`
   * returned.
   * @throws {@link KimberliteError} with `InvalidCommand` if the input does not match the schema, and with
   * `StateTransitionFailed` if `apply` threw. Neither changes the state.
   */
  async call<Name extends CommandName<M>>(
    name: Name,
    input: CommandInput<M, Name>,
    options: CallOptions = {},
  ): Promise<Called<CommandResult<M, Name>, CommandError<M, Name>>> {
    const packed = this.encoderOf(name)(jsonOf(input) ?? '{}');
    const settled = orThrow(await this.driver.command(packed, options));
    if (settled.type !== 'outcome')
      throw new KimberliteError(failure('ProtocolError', 'unknown', 'Expected an outcome.'));
    const { position, timestamp } = settled.outcome;
    const { json, error } = settled.outcome.result as { readonly json?: unknown; readonly error?: unknown };
    return error === undefined
      ? { ok: true, result: parse(json), position, timestamp }
      : { ok: false, error: parse(error), position, timestamp };
  }

  /** Runs one of the machine's queries. It is linearizable unless `consistency` says otherwise. */
  async query<Name extends QueryName<M>>(
    name: Name,
    ...[input, options = {}]: undefined extends QueryInput<M, Name>
      ? [input?: QueryInput<M, Name>, options?: ReadOptions]
      : [input: QueryInput<M, Name>, options?: ReadOptions]
  ): Promise<Answered<QueryValue<M, Name>>> {
    checkName('query', name);
    return this.ask(pack({ type: 'Ask', name, input: jsonOf(input), caller: this.id }), options);
  }

  /** Returns the machine's version that is in force. */
  async version(options: ReadOptions = {}): Promise<number> {
    return (await this.ask<{ readonly version: number }>(describeQuery(), options)).value.version;
  }

  /** Subscribes to the broadcasts on a topic. To miss nothing after a query, pass its `position` as `from`. */
  subscribe<Topic extends string>(
    topic: Topic,
    options: WatchOptions = {},
  ): MachineSubscription<TopicMessage<M, Topic>> {
    return this.open('Topic', topic, options);
  }

  /** Subscribes to the messages that the machine sends to this client's {@link id}. */
  messages(options: WatchOptions = {}): MachineSubscription<DirectMessageOf<M>> {
    return this.open('Inbox', this.id, options);
  }

  /** Closes the connections and ends all subscriptions. Pending calls fail with `Closed`. */
  close(): Promise<void> {
    return this.driver.close();
  }

  /** Closes the client at the end of an `await using` scope. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private async ask<Value>(packed: Uint8Array, options: ReadOptions, isBarrier = false): Promise<Answered<Value>> {
    const { answer } = answerOf(await this.driver.query(packed, levelOf(options.consistency), options, 0, isBarrier));
    return { value: parse(answerText(answer)), position: answer.position, timestamp: answer.timestamp };
  }

  /**
   * Finds a subscription's start position with a query. Unless `from` is given, later commands wait for that query, so
   * that the subscription sees their messages.
   */
  private async begin(type: string, name: string, { from, signal }: WatchOptions): Promise<WatchStart> {
    checkName('topic', name);
    if (from !== undefined && !isNatural(from)) {
      throw new KimberliteError(invalidOption('from: must be a position (a non-negative integer)'));
    }
    const { position } = await this.ask(describeQuery(), { signal, timeoutMs: beginMs }, from === undefined);
    if (from !== undefined && from > position) {
      throw new KimberliteError(resync(`position ${from} is ahead of the cluster, which is at ${position}`, position));
    }
    return { driver: this.driver.watches(), body: new Uint8Array(pack({ type, name })), after: from ?? position };
  }

  private open<Message>(type: 'Topic' | 'Inbox', name: string, options: WatchOptions): MachineSubscription<Message> {
    const signal = isSignal(options.signal) ? options.signal : undefined;
    const watch = new Watch(this.begin(type, name, options), (change) => change, signal);
    return {
      close: () => watch.close(),
      // The iterator is written by hand, because a generator would delay `return` until the next message.
      [Symbol.asyncIterator]: () => {
        const changes = watch[Symbol.asyncIterator]();
        return {
          next: async () => {
            const next = await changes.next();
            if (next.done === true) return next;
            const { after, position, timestamp } = next.value;
            return { done: false, value: { message: parse(after?.['json']), position, timestamp } };
          },
          return: async () => {
            await changes.return(undefined);
            return { done: true, value: undefined };
          },
        };
      },
    };
  }
}
