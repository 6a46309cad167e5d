import { Entries, numberKey, numberKeyLength, textKey } from './entries.ts';
import { effectsMax, historySizeMax } from './limits.ts';

// Recent messages are replicated state, so a subscriber can continue on any replica. A message has two entries:
// `CHANNEL/ORDER` holds its timestamp and JSON, and `order/ORDER` holds its channel. ORDER is the position, then the
// effect's index. From protocol version 3, `dropped/CHANNEL` holds the position of a channel's last dropped message,
// and `dropped` the position since which these entries are kept, then their number.

export interface History {
  readonly entries: Entries;
  /** Every message after this position is retained. */
  readonly oldest: number;
}

export interface Message {
  readonly channel: string;
  readonly position: number;
  /** Its index among the effects of its command. */
  readonly index: number;
  readonly timestamp: number;
  readonly json: string;
}

const byOrder = 'order/';
const dropped = 'dropped';
/**
 * The most channels for which the position of the last dropped message is recorded. When another channel would exceed
 * the limit, all these records are cleared.
 */
const droppedChannelsMax = 1_024;
const indexLength = String(effectsMax).length;

export const topicChannel = (topic: string): string => `topic:${textKey(topic)}/`;
export const inboxChannel = (id: string): string => `inbox:${textKey(id)}/`;

export const emptyHistory = (oldest: number): History => ({ entries: Entries.empty(), oldest });

/** Appends a message, and drops the oldest ones beyond the limit. */
export function withMessage(history: History, message: Message, recordsDropped: boolean): History {
  const { channel, position, index, timestamp, json } = message;
  const order = numberKey(position) + String(index).padStart(indexLength, '0');
  let entries = history.entries.add(channel + order, numberKey(timestamp) + json).add(byOrder + order, channel);
  let { oldest } = history;
  while (entries.size > historySizeMax) {
    const [key = '', itsChannel = ''] = entries.first(byOrder) ?? [];
    const itsOrder = key.slice(byOrder.length);
    entries = entries.delete(key).delete(itsChannel + itsOrder);
    const itsPosition = Number(itsOrder.slice(0, numberKeyLength));
    if (recordsDropped) entries = withDropped(entries, oldest, itsChannel, itsPosition);
    oldest = itsPosition;
  }
  return { entries, oldest };
}

function droppedRecord(entries: Entries, oldest: number): readonly [since: number, count: number] {
  const [since = oldest, count = 0] = entries.get(dropped)?.split(' ').map(Number) ?? [];
  return [since, count];
}

function withDropped(before: Entries, oldest: number, channel: string, position: number): Entries {
  const key = `${dropped}/${channel}`;
  if (before.get(key) !== undefined) return before.delete(key).add(key, String(position));
  let [since, count] = droppedRecord(before, oldest);
  let entries = before.delete(dropped);
  if (count === droppedChannelsMax) {
    for (const [other] of [...before.range(`${dropped}/`)]) entries = entries.delete(other);
    [since, count] = [oldest, 0];
  }
  return entries.add(dropped, `${since} ${count + 1}`).add(key, String(position));
}

/** The position above which a channel has lost no message. */
export const droppedThrough = ({ entries, oldest }: History, channel: string): number =>
  Number(entries.get(`${dropped}/${channel}`) ?? droppedRecord(entries, oldest)[0]);

export type StoredMessage = Omit<Message, 'index'>;

/** Yields the retained messages above a position, in order. */
export function* messagesAfter({ entries }: History, position: number): Generator<StoredMessage, undefined> {
  for (const [key, channel] of entries.range(byOrder, numberKey(position + 1))) {
    const order = key.slice(byOrder.length);
    const value = entries.get(channel + order) ?? '';
    yield {
      channel,
      position: Number(order.slice(0, numberKeyLength)),
      timestamp: Number(value.slice(0, numberKeyLength)),
      json: value.slice(numberKeyLength),
    };
  }
  return undefined;
}
