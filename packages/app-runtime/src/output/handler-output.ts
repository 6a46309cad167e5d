import { randomUUID } from 'node:crypto';
import type { LogsBatch, OutputCursor, OutputEntry } from '@kimberlite/wire';
import type { OutputBatch, OutputReader } from '../ports/reports.ts';

/**
 * Length limits in UTF-16 units: for one entry's text, for all entries that a node keeps, and for one batch that it
 * sends.
 */
export const outputLengthMax = { entry: 16_384, kept: 4_194_304, batch: 131_072 } as const;
/**
 * An entry's size for the limits in `outputLengthMax`. The constant stands for its other fields, and so also bounds the
 * number of entries.
 */
export const costOfText = (text: string): number => text.length + 256;

/** The most entries that the dashboard receives in one batch. */
const tailEntriesMax = 200;

/** Truncates output to the length of an entry. Returns a copy, because a slice would keep the whole text in memory. */
function shortened(written: string | Uint8Array): string {
  const { entry } = outputLengthMax;
  const bytes =
    typeof written === 'string' ? Buffer.from(written.slice(0, entry)) : Buffer.from(written.subarray(0, entry));
  return bytes.toString() + (written.length > entry ? '…' : '');
}

/** Passes on each write to this process's stdout and stderr, which still receive it. */
export function tapOutput(tap: (stream: 'stdout' | 'stderr', text: string) => void): void {
  for (const name of ['stdout', 'stderr'] as const) {
    const stream = process[name];
    const { write } = stream;
    stream.write = (written: string | Uint8Array, ...rest: unknown[]): boolean => {
      const hasSpace: boolean = Reflect.apply(write, stream, [written, ...rest]);
      tap(name, shortened(written).replace(/\r?\n$/, ''));
      return hasSpace;
    };
  }
}

/**
 * A bounded buffer of the latest output of a node's handlers. Each reader keeps its own cursor, so a slow reader costs
 * the node no memory.
 */
export class HandlerOutput implements OutputReader {
  private readonly run = randomUUID();
  private readonly entries = new Map<number, OutputEntry>();
  private first = 0;
  private next = 0;
  private cost = 0;

  add({ stream, function: name, tenantId, text }: Omit<OutputEntry, 'timeMs'>): void {
    const entry = { timeMs: Date.now(), stream, function: name, tenantId, text: shortened(text) };
    // A handler may be terminated at any call, so each cost is known before the fields change.
    const cost = costOfText(entry.text);
    this.entries.set(this.next, entry);
    this.next += 1;
    this.cost += cost;
    while (this.cost > outputLengthMax.kept) {
      this.cost -= costOfText(this.entries.get(this.first)?.text ?? '');
      this.entries.delete(this.first++);
    }
  }

  /**
   * The latest matching entries after a cursor. Unlike `read`, it skips ahead, so a flood does not leave the reader
   * behind.
   */
  tail(after: OutputCursor | null, matches: (entry: OutputEntry) => boolean): LogsBatch {
    const { run, first, next } = this;
    const wanted = after?.run === run ? after.next : 0;
    const entries: OutputEntry[] = [];
    let at = next;
    for (
      let cost = 0;
      at > Math.max(first, wanted) && cost < outputLengthMax.batch && entries.length < tailEntriesMax;
    ) {
      const entry = this.entries.get(--at) as OutputEntry;
      if (!matches(entry)) continue;
      entries.push(entry);
      cost += costOfText(entry.text);
    }
    return { entries: entries.reverse(), hasGap: after !== null && at > wanted, cursor: { run, next } };
  }

  /** Reads from a cursor, or from this many entries before the end. */
  read(from: OutputCursor | number): OutputBatch {
    const { run, first } = this;
    const wanted = typeof from === 'number' ? Math.max(first, this.next - from) : from.run === run ? from.next : 0;
    const entries: OutputEntry[] = [];
    let next = Math.max(first, wanted);
    for (let cost = 0; next < this.next && cost < outputLengthMax.batch; next++) {
      const entry = this.entries.get(next) as OutputEntry;
      entries.push(entry);
      cost += costOfText(entry.text);
    }
    return { entries, skipped: Math.max(0, first - wanted), hasMore: next < this.next, cursor: { run, next } };
  }
}
