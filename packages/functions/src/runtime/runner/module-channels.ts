import { encodeUtf8, type Hasher, presenceBytesMax, utf8Length } from '@kimberlite/base';
import { decodeValue, encodeValue } from '@kimberlite/client/internal';
import { isRecord } from '@kimberlite/kernel';
import type { PresentEntry } from '@kimberlite/wire';
import type { z } from 'zod';
import { type ChannelRules, channelRulesOf, type Functions, type Present } from '../../definition.ts';
import { parseInput } from '../input/parse-input.ts';

/** Where the change log holds the messages of a channel with certain parameters. */
export type Address = { readonly topic: string } | { readonly inbox: string };

/** A channel of the loaded module. */
export interface NamedChannel {
  readonly name: string;
  readonly parameters: z.ZodType;
  readonly rules: ChannelRules;
}

const sorted = (_name: string, value: unknown): unknown =>
  isRecord(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;

/** The key under which every node keeps the presence of an address. */
export const roomOf = (tenantId: number, address: Address): string =>
  'topic' in address ? `${tenantId}/${address.topic}` : `${tenantId}>${address.inbox}`;

/** Validates a value, and returns the schema's output as encoded text. `what` replaces the word "input" in an error. */
function checked(schema: z.ZodType, text: string, what: string): string {
  const parsed = parseInput(schema, text);
  if (!parsed.ok) throw new TypeError(parsed.error.message.replace(/(^|; )input/g, `$1${what}`));
  const output = encodeValue(parsed.value);
  if (output === '') throw new TypeError(`${what}: must not be undefined`);
  return output;
}

/** The channels of one module. */
export class ModuleChannels {
  readonly inbox: NamedChannel | undefined;
  private readonly byRules = new Map<ChannelRules, NamedChannel>();
  private readonly hasher: Hasher;

  constructor(functions: Functions, hasher: Hasher) {
    this.hasher = hasher;
    for (const [name, definition] of Object.entries(functions)) {
      const rules = channelRulesOf(definition);
      if (rules !== undefined && !this.byRules.has(rules))
        this.byRules.set(rules, { name, parameters: definition.input as z.ZodType, rules });
    }
    this.inbox = [...this.byRules.values()].find(({ rules }) => rules.isInbox);
  }

  /** A definition that the module lists twice has its first name, so both names reach the same messages. */
  find(definition: object | undefined): NamedChannel | undefined {
    const rules = channelRulesOf(definition);
    return rules && this.byRules.get(rules);
  }

  /**
   * The topic of a channel with validated parameters. Stored messages are found by it, so it must never change. The hash
   * is cryptographic, because a user could otherwise choose parameters that share another room's topic.
   */
  topicOf({ name }: NamedChannel, parameters: unknown): Address {
    const text = JSON.stringify(JSON.parse(encodeValue([parameters])), sorted);
    return { topic: `${name}#${this.hasher(encodeUtf8(text))}` };
  }

  /** Where a mutation's message goes. Throws if the parameters do not fit. */
  addressOf(channel: NamedChannel, given: unknown): Address {
    if (channel.rules.isInbox) {
      const user: unknown = Object(given).user;
      if (typeof user === 'string') return { inbox: user };
      throw new TypeError(`channel: pass { user } for the inbox "${channel.name}"`);
    }
    const parsed = parseInput(channel.parameters, encodeValue(given));
    if (!parsed.ok) throw new TypeError(`channel: "${channel.name}" would refuse its ${parsed.error.message}`);
    return this.topicOf(channel, parsed.value);
  }
}

/** The JSON value that stores a message. Throws if the message does not fit the channel. */
export const storedMessage = ({ name, rules }: NamedChannel, message: unknown): unknown =>
  JSON.parse(checked(rules.message, encodeValue(message), `the message for "${name}"`));

/** Validates a presence value, and returns `[output]`, or else why it is refused. */
export function checkedPresence({ name, rules }: NamedChannel, text: string): readonly [string] | string {
  if (rules.presence === null) return `the channel "${name}" has no presence; give it a presence schema`;
  try {
    const output = checked(rules.presence, text, 'presence');
    if (utf8Length(output) <= presenceBytesMax) return [output];
    return `the presence value has ${utf8Length(output)} bytes as JSON, but the limit is ${presenceBytesMax}`;
  } catch (error) {
    // Refuse only this value, because the others of the batch are from other users.
    return error instanceof TypeError ? error.message : 'the presence schema threw an error';
  }
}

export const shownEntry = ({ id, user, value }: PresentEntry): Present => ({ id, user, value: decodeValue(value) });
