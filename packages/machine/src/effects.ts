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
export const broadcast = <const Message>(topic: string, message: Message): Broadcast<Message> => ({
  type: 'Broadcast',
  topic,
  message,
});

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
