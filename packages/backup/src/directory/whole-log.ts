import { committedAtLeast, endOfLog } from '@kimberlite/replay';
import { type InspectOptions, type LogReader, openLogReader } from '@kimberlite/log';
import { fail } from '@kimberlite/tooling';
import { decodeDurableState, type DurableState } from '@kimberlite/vsr';
import { completed } from './directory.ts';

/** All that a node's log holds. */
export interface WholeLog {
  readonly reader: LogReader;
  readonly durable: DurableState;
  /** What was acknowledged, and perhaps the last ops of which nobody was told anything yet. */
  readonly head: number;
  /** Of these it is certain from this directory alone. */
  readonly certain: number;
}

export async function openWholeLog(inspect: InspectOptions): Promise<WholeLog> {
  const reader = await completed<LogReader>((done) => openLogReader(inspect, done));
  const durable = decodeDurableState(reader.superblock.payload);
  if (!durable.ok) throw fail('LogUnreadable', `The superblock cannot be decoded: ${durable.error}.`);
  const head = endOfLog(durable.value, reader.headers);
  return { reader, durable: durable.value, head, certain: committedAtLeast(durable.value, head) };
}
