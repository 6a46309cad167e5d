import { assert, err, ok } from '@kimberlite/base';
import {
  type BatchAfter,
  batchesOf,
  type ChangeFeed,
  type ChangePlace,
  type ChangeReader,
  type ChangeRouting,
  type ChangesGone,
  type ChangesOnWire,
  packStable,
  type RoutedSlice,
  type Working,
} from '@kimberlite/wire';
import { droppedThrough, inboxChannel, messagesAfter, type StoredMessage, topicChannel } from './history.ts';
import { batchLengthMax } from './limits.ts';
import type { MachineEffect, MachineState } from './machine-state.ts';
import { readSubscribe } from './requests.ts';

// Serves subscriptions from a machine's retained messages. The host sees all topics and inboxes as one change stream,
// which it reads once for all subscribers.

const topic = 'messages';

/** Messages travel as inserts into a table with one column, so the SDK's watch session delivers them unchanged. */
const shapes = [['', ['json'], ['text']]];

/** The characters added to each message's JSON length when counting towards `batchLengthMax`. */
const messageOverhead = 128;

const encode = (messages: readonly StoredMessage[]): Uint8Array =>
  packStable([
    shapes,
    messages.map(({ position, timestamp, json }) => [position, timestamp, 0, 0, 'insert', null, [json]]),
  ]);

/**
 * Returns the place from which a subscriber at `from` continues, or `gone` if messages that it needs have been dropped.
 * A null `channel` means all channels.
 */
function resume(
  { history, kernel }: MachineState,
  channel: string | null,
  from: ChangePlace,
): ChangePlace | ChangesGone {
  const { oldest } = history;
  if (from.through >= kernel.position || from.through >= oldest) return from;
  const isIntact = from.through === 0 || (channel !== null && from.through >= droppedThrough(history, channel));
  return isIntact ? { through: oldest, taken: 0 } : { type: 'gone', oldest };
}

interface Slice {
  readonly messages: readonly StoredMessage[];
  readonly next: ChangePlace;
  readonly more: boolean;
}

/**
 * Returns the next batch of messages after `from`, over all channels. The messages of one command always stay in one
 * batch.
 */
function sliceMessages({ history, kernel }: MachineState, from: ChangePlace): Slice {
  const messages: StoredMessage[] = [];
  if (from.through >= kernel.position) return { messages, next: from, more: false };
  let [length, last] = [0, from.through];
  for (const message of messagesAfter(history, from.through)) {
    if (message.position > last && length >= batchLengthMax) {
      return { messages, next: { through: last, taken: 0 }, more: true };
    }
    messages.push(message);
    length += message.json.length + messageOverhead;
    last = message.position;
  }
  return { messages, next: { through: kernel.position, taken: 0 }, more: false };
}

class ChannelReader implements ChangeReader<MachineState> {
  readonly channel: string;
  readonly topic = topic;
  readonly heapBytes: number;

  constructor(channel: string) {
    this.channel = channel;
    this.heapBytes = channel.length;
  }

  next(state: MachineState, from: ChangePlace): ChangesOnWire {
    const place = this.resume(state, from);
    if ('type' in place) return place;
    const { messages, next, more } = sliceMessages(state, place);
    const own = messages.filter(({ channel }) => channel === this.channel);
    return { type: 'changes', body: own.length === 0 ? null : encode(own), next, more };
  }

  resume(state: MachineState, from: ChangePlace): ChangePlace | ChangesGone {
    return resume(state, this.channel, from);
  }

  schemaVersion(): number {
    return 0;
  }

  misfit(): null {
    return null;
  }
}

function channelOf(reader: ChangeReader<MachineState>): string {
  assert(reader instanceof ChannelReader, 'a routing takes the readers of its own feed');
  return reader.channel;
}

class ChannelRouting implements ChangeRouting<MachineState> {
  private readonly byChannel = new Map<string, Set<ChangeReader<MachineState>>>();

  add(reader: ChangeReader<MachineState>): void {
    const channel = channelOf(reader);
    this.byChannel.set(channel, (this.byChannel.get(channel) ?? new Set()).add(reader));
  }

  delete(reader: ChangeReader<MachineState>): void {
    const readers = this.byChannel.get(channelOf(reader));
    readers?.delete(reader);
    if (readers?.size === 0) this.byChannel.delete(channelOf(reader));
  }

  slice(state: MachineState, from: ChangePlace): RoutedSlice<MachineState> | null {
    const place = resume(state, null, from);
    if ('type' in place) return null;
    const { messages, next, more } = sliceMessages(state, place);
    return { next, more, route: () => this.route(messages) };
  }

  private *route(messages: readonly StoredMessage[]): Working<ReadonlyMap<ChangeReader<MachineState>, BatchAfter>> {
    const wanted = new Map<string, StoredMessage[]>();
    for (const message of messages) {
      const own = wanted.get(message.channel);
      if (own !== undefined) own.push(message);
      else if (this.byChannel.has(message.channel)) wanted.set(message.channel, [message]);
    }
    yield 2 * messages.length;
    const batches = new Map<ChangeReader<MachineState>, BatchAfter>();
    for (const [channel, own] of wanted) {
      const batchAfter = batchesOf(
        own.length,
        (index, { through }) => (own[index]?.position ?? 0) > through,
        (first) => ({ body: encode(own.slice(first)), last: own.at(-1)?.position ?? 0 }),
      );
      for (const reader of this.byChannel.get(channel) ?? []) batches.set(reader, batchAfter);
    }
    return batches;
  }
}

/**
 * Creates the feed for subscriptions to topics and inboxes. Any other watch, such as one of a table, fails with the
 * message `advice`.
 */
export function messageFeed(advice: string): ChangeFeed<MachineState, MachineEffect> {
  return {
    watch: (body) => {
      const wanted = readSubscribe(body);
      if (wanted === null) return err({ message: advice });
      return ok(new ChannelReader((wanted.type === 'Topic' ? topicChannel : inboxChannel)(wanted.name)));
    },
    routing: () => new ChannelRouting(),
    messages: (effects) => {
      const hasMessages = effects.some(({ type }) => type === 'BroadcastMessage');
      return { topics: new Set(hasMessages ? [topic] : []), notices: [] };
    },
  };
}
