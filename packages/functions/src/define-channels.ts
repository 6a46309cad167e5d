import { z } from 'zod';
import { accessOf, reject } from './define-functions.ts';
import type { Channel, FunctionOptions, QueryRole, Rejection } from './definition.ts';
import { type Guard, type GuardOptions, withGuard } from './guards.ts';
import { callSite } from './middleware.ts';
import { type AnyValue, asZodSchema, type Validator } from './standard-schema.ts';

/** The roles that a channel can require. */
export type ChannelRole = Exclude<QueryRole, 'internal'>;

/** A zod schema or another Standard Schema. */
type SchemaOf<Input, Output> = z.ZodType<Output, Input> | Validator<Input, Output>;

/** The schemas of a channel's messages and presence values. */
export interface ChannelSchemas<Published, Message, Offered, Presence> {
  /** Checks each message when it is published. Only a channel with `presence` may omit it, and then has no messages. */
  readonly message?: SchemaOf<Published, Message>;
  /** Checks the value that each subscriber may set. Without it, the channel has no presence. */
  readonly presence?: SchemaOf<Offered, Presence>;
}

function schemaOf(what: string, given: unknown): z.ZodType {
  const schema: z.ZodType | undefined = given === undefined ? undefined : asZodSchema(given as z.ZodType);
  if (typeof schema?.safeParse === 'function') return schema;
  throw new TypeError(`${what} must be a zod schema or another Standard Schema.`);
}

/** The runner lists who is present itself, and calls the handler only for its guard. */
const nobody = (): never[] => [];

/**
 * Defines a channel, to which mutations publish and clients subscribe. Each value of `parameters` has its own messages
 * and presence. A subscriber receives the messages that commit while the guard allows it, once and in order.
 * @example
 * const room = channel(z.object({ room: z.string() }), {
 *   message: z.object({ text: z.string(), at: z.date() }),
 *   presence: z.object({ isTyping: z.boolean() }),
 *   guard: isMember,
 * });
 */
export function channel<
  Input extends AnyValue,
  Output extends AnyValue,
  Published extends AnyValue = never,
  Message extends AnyValue = never,
  Offered extends AnyValue = never,
  Presence extends AnyValue = never,
  Role extends ChannelRole = 'call',
  Public extends boolean = false,
  Denied extends Rejection | void = never,
>(
  parameters: SchemaOf<Input, Output>,
  options: ChannelSchemas<Published, Message, Offered, Presence> &
    FunctionOptions<Role, Public> &
    GuardOptions<NoInfer<Output>, Denied>,
): NoInfer<
  Channel<
    Input,
    { address: Input; published: Published; message: Message; offered: Offered; presence: Presence },
    Extract<Denied, Rejection>,
    Role
  >
> {
  const isOnlyPresence = options?.message === undefined && options?.presence !== undefined;
  const message = isOnlyPresence ? z.never() : schemaOf('channel: message', options?.message);
  const presence = options.presence === undefined ? null : schemaOf('channel: presence', options.presence);
  return {
    kind: 'query',
    input: schemaOf('channel: the first argument', parameters) as z.ZodType<unknown, Input>,
    handler: withGuard('channel', options, nobody),
    site: callSite(),
    channel: { message, presence, isInbox: false },
    ...accessOf('channel', options, ['message', 'presence', 'guard']),
  };
}

/** Everyone without a subject has the id `anonymous`, so that inbox would be shared. */
const hasSubject: Guard<unknown> = ({ caller }) => (caller.id === 'anonymous' ? reject('NotSignedIn') : undefined);

/**
 * Lets each user subscribe to the inbox that has the user's `caller.id` as its name. `tx.send` then checks each message
 * with the schema. Messages that were sent earlier, or by a client, also become readable.
 * @example
 * const notices = inbox(z.object({ outbidOn: z.string() }));
 */
export function inbox<Published extends AnyValue, Message extends AnyValue>(
  message: SchemaOf<Published, Message>,
): NoInfer<
  Channel<
    Record<string, never>,
    { address: { readonly user: string }; published: Published; message: Message; offered: never; presence: never },
    Rejection<'NotSignedIn', undefined>,
    'call'
  >
> {
  return {
    kind: 'query',
    input: z.strictObject({}),
    handler: withGuard('inbox', { guard: hasSubject }, nobody),
    site: callSite(),
    channel: { message: schemaOf('inbox: the argument', message), presence: null, isInbox: true },
    role: 'call',
    public: false,
  };
}
