import { encodeUtf8, replicasMax } from '@kimberlite/base';
import type { Logger, LogHistoryStore } from '@kimberlite/host';
import { nodeHasher } from '@kimberlite/node-base/checksums';
import { type LogHistory, viewSpansMax } from '@kimberlite/vsr';
import { z } from 'zod';
import { SavedFile } from '../platform/saved-file.ts';

const natural = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);
const mark = z.object({ replica: natural.lt(replicasMax), incarnation: natural, logView: natural, op: natural });
const span = z.object({ view: natural, first: natural, firstId: z.string().regex(/^[0-9a-f]{32}$/), last: natural });
const historySchema = z.object({
  marks: z.array(mark).max(replicasMax),
  spans: z.array(span).max(viewSpansMax),
  isOldCopy: z.boolean(),
});
/** The file has a checksum, because a corrupted number would exclude a healthy replica. */
const stored = z.object({
  checksum: z.string(),
  history: z.custom<LogHistory>((value) => historySchema.safeParse(value).success),
});

const checksumOf = (history: LogHistory | undefined): string => nodeHasher(encodeUtf8(JSON.stringify(history)));

/**
 * Keeps the log history in the data directory. If the file is missing or damaged, the replica learns it again from its
 * peers.
 */
export class LogHistoryFile implements LogHistoryStore {
  private readonly file: SavedFile;
  private history: LogHistory | undefined;

  /** `directory` is null for a node in memory. */
  constructor(directory: string | null, logger: Logger) {
    const contents = (): unknown => ({ checksum: checksumOf(this.history), history: this.history });
    this.file = new SavedFile({ directory, name: 'history.json', what: 'the log history', contents, logger });
  }

  load(): LogHistory | undefined {
    const { data } = stored.safeParse(this.file.read());
    return data !== undefined && data.checksum === checksumOf(data.history) ? data.history : undefined;
  }

  save(history: LogHistory): void {
    this.history = history;
    this.file.save();
  }

  close(): Promise<void> {
    return this.file.close();
  }
}
