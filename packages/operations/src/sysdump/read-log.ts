import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { decodeTextFile } from '@kimberlite/node';
import { type LogEvent, logEventOf } from './log-event.ts';

/** Bytes that are read from the end of a log. */
export const logTailBytes = 16 * 1_048_576;
/** Events that are kept of each level, so that a flood of warnings cannot displace an error or a view change. */
export const eventsPerLevelMax = 2000;

export interface LogSummary {
  readonly file: string;
  /** Lines that are not from a node's logger. They are omitted, because they may hold anything. */
  readonly otherLines: number;
  /** Oldest first. */
  readonly events: readonly LogEvent[];
}

/**
 * Reads about the last `logTailBytes` of a file. In case the file is UTF-16, it cuts at an even offset and keeps the
 * first two bytes, which may be a byte order mark.
 */
async function readTail(path: string): Promise<Buffer> {
  const stats = await stat(path);
  if (stats.isFile() && stats.size > logTailBytes) {
    const start = 2 * Math.ceil((stats.size - logTailBytes) / 2);
    return Buffer.concat([
      await buffer(createReadStream(path, { end: 1 })),
      await buffer(createReadStream(path, { start })),
    ]);
  }
  // Read anything else from its start. It may be a pipe, which has no size and cannot seek.
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
    chunks.push(chunk);
    bytes += chunk.length;
    while (bytes > logTailBytes) bytes -= chunks.shift()?.length ?? 0;
  }
  return Buffer.concat(chunks);
}

function newestOfEachLevel(events: readonly LogEvent[]): LogEvent[] {
  const counts = new Map<unknown, number>();
  const isKept = ({ level }: LogEvent): boolean => {
    const count = (counts.get(level) ?? 0) + 1;
    counts.set(level, count);
    return count <= eventsPerLevelMax;
  };
  return [...events].reverse().filter(isKept).reverse();
}

/** Reads the recent events of a node's log, without their free text. */
export async function readLog(path: string): Promise<LogSummary> {
  const lines = decodeTextFile(await readTail(path))
    .split(/[\r\n]+/)
    .filter((text) => text.trim() !== '');
  const events = lines.map(logEventOf).filter((event) => event !== null);
  return { file: basename(path), otherLines: lines.length - events.length, events: newestOfEachLevel(events) };
}
