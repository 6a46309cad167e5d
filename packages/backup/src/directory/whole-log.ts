import { committedAtLeast, endOfLog } from '@kimberlite/replay';
import { type InspectOptions, type LogReader, openLogReader } from '@kimberlite/log';
import { fail } from '@kimberlite/tooling';
import { decodeDurableState, type DurableState } from '@kimberlite/vsr';
import { completed } from './directory.ts';

/** A node's log, opened for reading. */
export interface WholeLog {
  readonly reader: LogReader;
  readonly durable: DurableState;
  /** The last op. The log holds every op that the node acknowledged, and may end with some that it did not. */
  readonly head: number;
  /** The highest op that this directory alone proves committed. */
  readonly certain: number;
}

export async function openWholeLog(inspect: InspectOptions): Promise<WholeLog> {
  const reader = await completed<LogReader>((done) => openLogReader(inspect, done));
  const durable = decodeDurableState(reader.superblock.payload);
  if (!durable.ok) throw fail('LogUnreadable', `The superblock cannot be decoded: ${durable.error}.`);
  const head = endOfLog(durable.value, reader.headers);
  return { reader, durable: durable.value, head, certain: committedAtLeast(durable.value, head) };
}
