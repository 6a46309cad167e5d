import { isNatural } from '@kimberlite/base';
import { messagesTable } from '@kimberlite/language/mutations';
import { type Plain, RowView, valueLengthBytes } from '@kimberlite/language/packed';
import type { Block } from '../storage/pages/block.ts';
import { rowEnd } from '../storage/pages/row-difference.ts';
import { changeEnd, type FullChunk, keyEnd, positionAt, shapeAt } from './change-chunk.ts';

// From protocol version 3, a change log records how far trimming has reached into each table, topic and inbox. A reader
// that resumes below the log's floor can then continue if none of the trimmed changes was meant for it.

/** A 32-bit hash of a table, topic or inbox. A collision can only report a loss where there was none. */
export type Channel = number;

export interface TrimmedChannels {
  /** No channel outside `positions` has lost a change above this position. */
  readonly others: number;
  /** The position of each channel's last trimmed change, in the order of trimming. */
  readonly positions: ReadonlyMap<Channel, number>;
}

/**
 * The most channels whose last trimmed position is recorded. It bounds the log's header, which is hashed at each trim.
 */
const channelsMax = 1_024;
/**
 * The most chunks whose changes one trim reads to find their channels, which takes a few milliseconds. A further chunk
 * counts as a loss, up to its last position, for each of its tables, or for every channel if it has messages.
 */
export const examinedChunksMax = 64;

/** The number of a channel: the FNV-1a hash of its kind and name. */
export function channelOf(kind: 'table' | 'topic' | 'inbox', name: string): Channel {
  const text = kind + name;
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}

/** The channel of a watch of all tables. No table has the empty name. */
export const anyTable: Channel = channelOf('table', '');

function channelOfMessage(block: Block, at: number): Channel {
  const afterAt = rowEnd(block.data, keyEnd(block.data, at));
  const after = block.data.getInt32(afterAt) === 0 ? null : new RowView(block, afterAt + valueLengthBytes, 0);
  const topic = after?.cell(0);
  return typeof topic === 'string' ? channelOf('topic', topic) : channelOf('inbox', String(after?.cell(1)));
}

/** Whether the chunk's channels are known only from its changes. */
export const needsExamining = ({ shapes }: FullChunk): boolean =>
  shapes.length > 1 || shapes[0]?.table === messagesTable;

function note(positions: Map<Channel, number>, channel: Channel, position: number): void {
  positions.delete(channel);
  positions.set(channel, position);
}

function noteTable(positions: Map<Channel, number>, table: string, position: number): void {
  note(positions, channelOf('table', table), position);
  note(positions, anyTable, position);
}

/** Each channel of the chunk followed by its last position, in the order in which trimming notes them. */
export function channelsOf(chunk: FullChunk): readonly number[] {
  if (chunk.channels !== null) return chunk.channels;
  const positions = new Map<Channel, number>();
  const tables = new Map<string, number>();
  for (const { content } of chunk.blocks) {
    const { block, length } = content.get();
    const { data } = block;
    for (let at = 0; at < length; at = changeEnd(data, at)) {
      const table = chunk.shapes[shapeAt(data, at)]?.table as string;
      if (table === messagesTable) note(positions, channelOfMessage(block, at), positionAt(data, at));
      else tables.set(table, positionAt(data, at));
    }
  }
  for (const [table, position] of [...tables].sort((a, b) => a[1] - b[1])) noteTable(positions, table, position);
  const channels: number[] = [];
  for (const [channel, position] of positions) channels.push(channel, position);
  chunk.channels = channels;
  return channels;
}

/** Adds the chunks that one trim removes, oldest first. `floor` is the log's floor before that trim. */
export function withTrimmed(
  before: TrimmedChannels | null,
  floor: number,
  chunks: readonly FullChunk[],
): TrimmedChannels {
  let others = before?.others ?? floor;
  const positions = new Map(before?.positions);
  let examined = 0;
  for (const chunk of chunks) {
    if (!needsExamining(chunk) || examined++ >= examinedChunksMax) {
      for (const { table } of chunk.shapes) {
        if (table === messagesTable) others = chunk.lastPosition;
        else noteTable(positions, table, chunk.lastPosition);
      }
      continue;
    }
    const channels = channelsOf(chunk);
    for (let i = 0; i < channels.length; i += 2) note(positions, channels[i] as Channel, channels[i + 1] as number);
  }
  for (const [channel, position] of positions) {
    if (positions.size <= channelsMax && position > others) break;
    others = Math.max(others, position);
    positions.delete(channel);
  }
  return { others, positions };
}

/** The position above which a channel has lost no change. */
export const trimmedThrough = ({ others, positions }: TrimmedChannels, channel: Channel): number =>
  Math.max(others, positions.get(channel) ?? 0);

/** The inverse of `trimmedPlain` for a log with this floor. Undefined if the value is malformed. */
export function readTrimmed(value: Plain, floor: number): TrimmedChannels | undefined {
  if (!Array.isArray(value) || value.length > 1 + 2 * channelsMax) return undefined;
  const [others, ...pairs] = value as readonly Plain[];
  if (!isNatural(others) || others > floor) return undefined;
  const positions = new Map<Channel, number>();
  for (let i = 0; i < pairs.length; i += 2) {
    const [channel, position] = [pairs[i], pairs[i + 1]];
    if (!isNatural(channel) || !isNatural(position) || position > floor || positions.has(channel)) return undefined;
    positions.set(channel, position);
  }
  return { others, positions };
}
