import { type ChangePlace, type ChangesOnWire, packStable } from '@kimberlite/wire';
import { Entries, numberKey, numberKeyLength, textKey } from './entries.ts';
import { batchLengthMax, effectsMax, historySizeMax } from './limits.ts';

// Recent messages are replicated state, so a subscriber can continue on any replica. A message has two entries:
// `CHANNEL/ORDER` holds its timestamp and JSON, and `order/ORDER` holds its channel. ORDER is the position, then the effect's index.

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
const indexLength = String(effectsMax).length;

export const topicChannel = (topic: string): string => `topic:${textKey(topic)}/`;
export const inboxChannel = (id: string): string => `inbox:${textKey(id)}/`;

export const emptyHistory = (oldest: number): History => ({ entries: Entries.empty(), oldest });

/** Appends a message, and drops the oldest ones beyond the limit. */
export function withMessage(history: History, { channel, position, index, timestamp, json }: Message): History {
  const order = numberKey(position) + String(index).padStart(indexLength, '0');
  let entries = history.entries.add(channel + order, numberKey(timestamp) + json).add(byOrder + order, channel);
  let { oldest } = history;
  while (entries.size > historySizeMax) {
    const [key = '', itsChannel = ''] = entries.first(byOrder) ?? [];
    const itsOrder = key.slice(byOrder.length);
    entries = entries.delete(key).delete(itsChannel + itsOrder);
    oldest = Number(itsOrder.slice(0, numberKeyLength));
  }
  return { entries, oldest };
}

/** Messages travel as inserts into a table with one column, so the SDK's watch session delivers them unchanged. */
const shapes = [['', ['json'], ['text']]];

/** The length that a message counts for in a batch besides its JSON. */
const messageOverhead = 32;

/** Reads the next messages of a channel, up to position `end`. A batch never splits a position. */
export function readMessages(history: History, channel: string, from: ChangePlace, end: number): ChangesOnWire {
  const { entries, oldest } = history;
  if (from.through >= end) return { type: 'changes', body: null, next: from, more: false };
  const after = from.through === 0 ? oldest : from.through;
  if (after < oldest) return { type: 'gone', oldest };
  const changes: unknown[] = [];
  let [length, last, through] = [0, after, end];
  for (const [key, value] of entries.range(channel, numberKey(after + 1))) {
    const position = Number(key.slice(channel.length, -indexLength));
    if (position > last && length >= batchLengthMax) {
      through = last;
      break;
    }
    const timestamp = Number(value.slice(0, numberKeyLength));
    changes.push([position, timestamp, 0, 0, 'insert', null, [value.slice(numberKeyLength)]]);
    length += value.length + messageOverhead;
    last = position;
  }
  const body = changes.length === 0 ? null : packStable([shapes, changes]);
  return { type: 'changes', body, next: { through, taken: 0 }, more: through < end };
}
