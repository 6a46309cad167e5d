/** A command as `apply` receives it: its name in `type`, next to its fields. */
export interface NamedCommand {
  readonly type: string;
}

/** Sends a message to every subscriber of a topic. */
export interface Broadcast<Message = unknown> {
  readonly type: 'Broadcast';
  readonly topic: string;
  readonly message: Message;
}

type IsLiteral<Text extends string> = Record<never, never> extends Record<Text, 0> ? false : true;

/** The text before a template's first placeholder. */
type PrefixOf<Text extends string, Found extends string = ''> = Text extends `${infer First}${infer Rest}`
  ? IsLiteral<First> extends true
    ? PrefixOf<Rest, `${Found}${First}`>
    : Found
  : Found;

/**
 * The topics that `Topic` may stand for. A string literal stands for itself. A template such as `room/${number}` stands
 * for every topic that starts with `room/`.
 */
export type TopicsLike<Topic extends string> = Topic extends unknown
  ? IsLiteral<Topic> extends true
    ? `${Topic}`
    : `${PrefixOf<Topic>}${string}`
  : never;

/**
 * A {@link Broadcast} whose type records its topic, or the topic's prefix, in the name of an optional member that is
 * never set, such as `~topic news`. Giving `topic` a literal type instead would keep a program from adding a broadcast
 * on another topic to an array whose type was inferred.
 */
export type BroadcastOn<Topic extends string, Message> = Broadcast<Message> &
  (Topic extends unknown
    ? IsLiteral<Topic> extends true
      ? { readonly [Mark in `~topic ${Topic}`]?: never }
      : PrefixOf<Topic> extends ''
        ? unknown
        : { readonly [Mark in `~prefix ${PrefixOf<Topic>}`]?: never }
    : never);

/** Sends a message to the clients whose `caller.id` is `to`. */
export interface SendMessage<Message = unknown> {
  readonly type: 'SendMessage';
  readonly to: string;
  readonly message: Message;
}

/** `at` is in microseconds since 1970, like `timestamp`. `afterMs` counts from the command's timestamp. */
export type Deadline = { readonly at: number } | { readonly afterMs: number };

/** Applies a command once at a deadline. It replaces a pending timer of the same name. */
export interface SetTimer<Command = NamedCommand> {
  readonly type: 'SetTimer';
  readonly name: string;
  readonly deadline: Deadline;
  readonly command: Command;
}

/** Removes a pending timer, if there is one. */
export interface CancelTimer {
  readonly type: 'CancelTimer';
  readonly name: string;
}

/** What `apply` may return in `effects`. Effects take place only when the command commits. */
export type MachineEffect<Command = NamedCommand> = Broadcast | SendMessage | SetTimer<Command> | CancelTimer;

/** Creates a {@link Broadcast} effect. */
export const broadcast = <const Message, Topic extends string = string>(
  topic: Topic,
  message: Message,
): BroadcastOn<Topic, Message> => ({ type: 'Broadcast', topic, message }) as BroadcastOn<Topic, Message>;

/** Creates a {@link SendMessage} effect. */
export const sendMessage = <const Message>(to: string, message: Message): SendMessage<Message> => ({
  type: 'SendMessage',
  to,
  message,
});

/** Creates a {@link SetTimer} effect. */
export const setTimer = <const Command extends NamedCommand>(
  name: string,
  deadline: Deadline,
  command: Command,
): SetTimer<Command> => ({ type: 'SetTimer', name, deadline, command });

/** Creates a {@link CancelTimer} effect. */
export const cancelTimer = (name: string): CancelTimer => ({ type: 'CancelTimer', name });
