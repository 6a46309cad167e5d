import type { AnyMachine, Broadcast, FieldsOf, ReturnedBy, SendMessage, TopicsLike } from '@kimberlite/machine';

// The types of a client, derived from the type of a machine's definition.

type Returned<M extends AnyMachine> = ReturnType<M['apply']>;
type Declined = { readonly error: NonNullable<unknown> };
type Succeeded<M extends AnyMachine> = Exclude<Returned<M>, Declined>;
type FieldIn<Out, Name> = Out extends unknown ? (Name extends keyof Out ? Out[Name] : undefined) : never;
type ItemOf<List> = List extends readonly (infer Item)[] ? Item : never;
type EffectIn<Out> = ItemOf<FieldIn<Out, 'effects'>>;
type MessageIn<Effect, Kind> = Effect extends Kind & { readonly message: infer Message } ? Message : never;
type Queries<M extends AnyMachine> = NonNullable<M['queries']>;

/** The union of a machine's command names. */
export type CommandName<M extends AnyMachine> = keyof M['commands'] & string;
/** The fields that a command takes. */
export type CommandInput<M extends AnyMachine, Name extends CommandName<M>> = FieldsOf<M['commands'][Name], 'input'>;

/** The union of the results that `apply` returns. */
export type ResultOf<M extends AnyMachine> = FieldIn<Succeeded<M>, 'result'>;
/** The union of the errors that `apply` returns. */
export type ErrorOf<M extends AnyMachine> = Extract<Returned<M>, Declined>['error'];
/** The union of the messages that `apply` broadcasts. */
export type BroadcastOf<M extends AnyMachine> = MessageIn<EffectIn<Succeeded<M>>, Broadcast>;
/** The union of the messages that `apply` sends to one caller. */
export type DirectMessageOf<M extends AnyMachine> = MessageIn<EffectIn<Succeeded<M>>, SendMessage>;

// Narrow the types by command only if the machine has a handler for each. A client of a machine with a single `apply`
// may test for any member of the unions above, which a narrower type would refuse.
type HasHandlers<M> = '~handlers' extends keyof M ? (0 extends 1 & M ? false : true) : false;
type HandlersOf<M> = NonNullable<M['~handlers' & keyof M]>;
type ReturnedFor<M extends AnyMachine, Name> =
  HasHandlers<M> extends true ? ReturnedBy<Pick<HandlersOf<M>, Name & keyof HandlersOf<M>>> : Returned<M>;

/** The result of one command. With a single `apply`, it is {@link ResultOf}. */
export type CommandResult<M extends AnyMachine, Name extends CommandName<M>> = Extract<
  FieldIn<Exclude<ReturnedFor<M, Name>, Declined>, 'result'>,
  ResultOf<M>
>;
/** The errors of one command. With a single `apply`, it is {@link ErrorOf}. */
export type CommandError<M extends AnyMachine, Name extends CommandName<M>> = Extract<
  Extract<ReturnedFor<M, Name>, Declined>['error'],
  ErrorOf<M>
>;

type MarkedTopics<Key> = Key extends `~topic ${infer Topic}`
  ? Topic
  : Key extends `~prefix ${infer Prefix}`
    ? `${Prefix}${string}`
    : never;
type Or<Found, Otherwise> = [Found] extends [never] ? Otherwise : Found;
type Overlap<A, B> = Extract<A, B> | Extract<B, A>;
type MessageOn<Effect, Topics> =
  Effect extends Broadcast<infer Message>
    ? [Overlap<Topics, Or<MarkedTopics<keyof Effect>, TopicsLike<Effect['topic']>>>] extends [never]
      ? never
      : Message
    : never;

/** The messages of one topic. With a single `apply`, or if no broadcast matches, it is {@link BroadcastOf}. */
export type TopicMessage<M extends AnyMachine, Topic extends string> = Extract<
  HasHandlers<M> extends true
    ? Or<MessageOn<EffectIn<Succeeded<M>>, TopicsLike<Topic>>, BroadcastOf<M>>
    : BroadcastOf<M>,
  BroadcastOf<M>
>;

/** The union of a machine's query names. */
export type QueryName<M extends AnyMachine> = keyof {
  [Name in keyof Queries<M> as string extends Name ? never : Name]: unknown;
} &
  keyof Queries<M> &
  string;
/** The input that a query takes. */
export type QueryInput<M extends AnyMachine, Name extends QueryName<M>> = Or<
  Parameters<Queries<M>[Name]>[1],
  undefined
>;
// This does not use `ReturnType`, which gives `any` for a function with a parameter of type `never`, such as an unused
// input.
/** The value that a query returns. */
export type QueryValue<M extends AnyMachine, Name extends QueryName<M>> = Queries<M>[Name] extends (
  ...args: never
) => infer Value
  ? Value
  : never;

/** A place in the cluster's history. */
export interface Moment {
  /** The command's sequence number in the cluster. */
  readonly position: number;
  /** Microseconds since 1970. */
  readonly timestamp: number;
}

/** What `apply` returned for a command. */
export type Called<Result, Error> = Moment &
  ({ readonly ok: true; readonly result: Result } | { readonly ok: false; readonly error: Error });

/** A query's value, and the last command that it reflects. */
export interface Answered<Value> extends Moment {
  /** What the query function returned. */
  readonly value: Value;
}

/** A message, and the command that sent it. */
export interface Received<Message> extends Moment {
  /** What `apply` passed to `broadcast` or `sendMessage`. */
  readonly message: Message;
}

/**
 * Yields each message once and in commit order, including across failovers. Beyond the retained history it throws
 * `Resync`.
 */
export interface MachineSubscription<Message> extends AsyncIterable<Received<Message>> {
  /** Ends the subscription. Leaving a `for await` loop does so too. */
  close(): void;
}
