import type { MachineEffect, NamedCommand } from './effects.ts';

/** A zod schema of an object. The type is structural, so the application may bring its own copy of zod. */
export interface CommandSchema {
  readonly '~standard': { readonly types?: { readonly input: object; readonly output: object } | undefined };
  safeParse(input: unknown):
    | { readonly success: true; readonly data: object }
    | {
        readonly success: false;
        readonly error: {
          readonly issues: readonly { readonly path: readonly PropertyKey[]; readonly message: string }[];
        };
      };
}

/** Maps command names to the schemas of their fields. */
export type CommandSchemas = Readonly<Record<string, CommandSchema>>;

/** The fields of a command, as sent (`input`) or after parsing (`output`). */
export type FieldsOf<Schema extends CommandSchema, Side extends 'input' | 'output'> = NonNullable<
  Schema['~standard']['types']
>[Side];

/**
 * Turns the fields of a command that has none into `unknown`. zod types an empty object as `Record<string, never>`,
 * which would forbid adding `type`.
 */
type Known<Fields> = Fields extends Record<string, never> ? unknown : Fields;

/** The union of a machine's commands, discriminated by `type`. */
export type CommandOf<Commands extends CommandSchemas, Side extends 'input' | 'output' = 'output'> = {
  [Name in keyof Commands & string]: { readonly type: Name } & Known<FieldsOf<Commands[Name], Side>>;
}[keyof Commands & string];

/** The client that sent a command or a query. */
export interface MachineCaller {
  /** The subject of its token, or `anonymous:` and a random id. Nodes verify it if they require tokens. */
  readonly id: string;
}

/** What `apply` knows besides the state and the command. It is the same on every replica. */
export interface ApplyContext {
  /** The cluster's time, in microseconds since 1970. It never decreases. */
  readonly timestamp: number;
  /** The command's position in the log, which is unique and increases. */
  readonly position: number;
  /** The client that sent the command, or null if a timer issued it. */
  readonly caller: MachineCaller | null;
}

/** What a query knows besides the state and its input. */
export interface QueryContext {
  /** The client that asks. Its id is the one that `apply` sees for that client's commands. */
  readonly caller: MachineCaller;
}

/** What `apply` returns: the next state, or an error that changes nothing. */
export type Transition<State, Command = NamedCommand> =
  | {
      readonly state: State;
      readonly result?: unknown;
      readonly effects?: readonly MachineEffect<Command>[] | undefined;
      readonly error?: undefined;
    }
  | { readonly error: NonNullable<unknown>; readonly state?: undefined };

/**
 * A union member that matches no value, but lets the compiler infer `T` from the argument. Intersecting `T` with the
 * handlers' type would not do: TypeScript 5.6 then infers no types for the handlers' parameters.
 */
type Capture<T> = T & { readonly '~never': never };

/** An `apply` with one function for each command. */
export type Handlers<State, Commands extends CommandSchemas, Out> = {
  readonly [Name in keyof Commands & string]: (
    state: State,
    command: { readonly type: Name } & Known<FieldsOf<Commands[Name], 'output'>>,
    context: ApplyContext,
  ) => Out;
};

/** Encodes a state that is not plain data. Equal states must give equal bytes. */
export interface StateCodec<State> {
  /** Returns the bytes that stand for a state. */
  encode(state: State): Uint8Array;
  /** Reverses `encode`. */
  decode(bytes: Uint8Array): State;
}

/** How a version follows the previous one. */
export interface Upgrade<State, OldState> {
  /** The previous version, unchanged. It applies every command before the upgrade, also on replay. */
  readonly from: AnyMachine & { readonly initial: () => OldState };
  /** Converts the previous version's state, as a pure function. */
  migrate(state: OldState): State;
  /** Versions after `from` whose migration failed in the log, and which never took effect. */
  readonly skips?: readonly number[];
}

/** Who may issue a command: a token with the write role, a token with the admin role, or only a timer. */
export type CommandAccess = 'write' | 'admin' | 'timer';

/** Maps query names to read-only functions of the state. */
export type Queries<State> = Readonly<Record<string, (state: State, input: never) => unknown>>;

/**
 * Accepts a query whose optional third parameter is not the context but, for example, a limit. The second overload is
 * deliberate: the compiler infers no parameter types from overloads whose type parameters differ, so it takes them from
 * the other member of {@link MachineQuery}.
 */
interface QueryWithoutContext<State> {
  (state: State, input: never): unknown;
  <Same extends State>(state: Same, input: never): unknown;
}

/** A read-only function of the state. It may omit the input and the context. */
export type MachineQuery<State> =
  ((state: State, input: never, context: QueryContext) => unknown) | QueryWithoutContext<State>;

/** The result of `defineMachine`. */
export interface Machine<Name extends string, State, Commands extends CommandSchemas, Out, Reads, OldState = unknown> {
  /** Identifies the machine for the life of its cluster: 1 to 32 letters, digits, `_` or `-`. */
  readonly name: Name;
  /** A positive integer. Raise it with every change to what `commands` or `apply` do. */
  readonly version: number;
  /** Returns the state of a new cluster. */
  readonly initial: () => State;
  /** The schema of each command's fields, by command name. */
  readonly commands: Commands;
  /**
   * Who may issue each command.
   * @default `'write'` for every command
   */
  readonly access?: { readonly [Command in keyof NoInfer<Commands>]?: CommandAccess };
  /** A pure function. It must not change `state`, read a clock, use randomness or do I/O. */
  readonly apply: (state: NoInfer<State>, command: CommandOf<Commands>, context: ApplyContext) => Out;
  /** Read-only functions of the state. Their input is unvalidated JSON from a client. */
  readonly queries?: Reads & Queries<NoInfer<State>>;
  /**
   * Encodes the state.
   * @default the state is plain data
   */
  readonly codec?: StateCodec<NoInfer<State>>;
  /** How this version follows the previous one. Omit it in the first version. */
  readonly upgrade?: Upgrade<NoInfer<State>, OldState>;
}

/** The argument of `defineMachine`. */
export interface MachineDefinition<
  Name extends string,
  State,
  Commands extends CommandSchemas,
  Out,
  Reads,
  OldState,
  Apply,
> extends Omit<Machine<Name, State, Commands, Out, Reads, OldState>, 'apply' | 'queries'> {
  /**
   * A pure function for each command, or one for all. It must not change `state`, read a clock, use randomness or do
   * I/O. With a function for each, clients know the result of each command and the messages of each topic.
   */
  readonly apply:
    | ((state: NoInfer<State>, command: CommandOf<Commands>, context: ApplyContext) => Out)
    | Handlers<NoInfer<State>, Commands, NoInfer<Out>>
    | Capture<Apply>;
  /** Functions `(state, input, { caller })` that only read. Their input is unvalidated JSON from a client. */
  readonly queries?: Reads & Readonly<Record<string, MachineQuery<NoInfer<State>>>>;
}

/** What any of the handlers returns. */
export type ReturnedBy<Apply> = {
  [Name in keyof Apply]: Apply[Name] extends (...args: never) => infer Out ? Out : never;
}[keyof Apply];

/** The result of `defineMachine` if each command has its own function. Its `apply` calls the one for the command. */
export interface HandledMachine<Name extends string, State, Commands extends CommandSchemas, Apply, Reads, OldState>
  extends Machine<Name, State, Commands, ReturnedBy<Apply>, Reads, OldState> {
  /** Exists only as a type, from which clients derive the result of each command. */
  readonly '~handlers'?: Apply;
}

/** A machine of any state, commands and results. */
export interface AnyMachine {
  readonly name: string;
  readonly version: number;
  readonly initial: () => unknown;
  readonly commands: CommandSchemas;
  readonly access?: Readonly<Record<string, CommandAccess | undefined>>;
  readonly apply: (state: never, command: never, context: ApplyContext) => unknown;
  readonly queries?: Queries<never>;
  readonly codec?: StateCodec<unknown>;
  readonly upgrade?: Upgrade<unknown, unknown>;
}
