import type { Logger } from '@kimberlite/host';
import type { LogHold } from '@kimberlite/log';
import { z } from 'zod';
import { SavedFile } from '../platform/saved-file.ts';

/** Two million small ops, each of which takes a block of 4 KiB. */
const holdBytesDefault = 8 * 2 ** 30;
/** Bounds the file. One more replaces the archive that has been silent longest. */
const archivesMax = 64;
/** How long before its expiry a token is due for renewal. */
const renewalMs = 14 * 86_400_000;

const count = z.number().int().nonnegative();
const knownArchive = z.object({
  id: z.string(),
  /** As its archiver names it. */
  location: z.string(),
  /** The last op that the archive durably has. */
  op: count,
  reportedAtMs: count,
  /** The archiver has said that it was ending. */
  isStopped: z.boolean(),
  token: z.object({ expiresAtMs: z.number(), renewAtMs: z.number() }).nullable(),
});
export type KnownArchive = z.infer<typeof knownArchive>;

const saved = z.object({
  cluster: z.string(),
  backupAtMs: z.number().nullable(),
  archives: z.array(knownArchive).max(archivesMax),
  /** The last archive was retired, and no archiver has reported since. */
  isRetired: z.boolean(),
  erasedOp: count,
});

export interface ArchiveReport extends Pick<KnownArchive, 'id' | 'location' | 'op' | 'isStopped'> {
  readonly tokenExpiresAtMs: number | undefined;
}

export interface BackupRecordsOptions {
  /** Null for a node in memory. */
  readonly directory: string | null;
  readonly cluster: string;
  readonly holdBytes: () => number | undefined;
  readonly logger: Logger;
}

/** A short-lived token that replaces another comes from a program, which is late only near the token's end. */
function tokenAfter(before: KnownArchive['token'], expiresAtMs: number, nowMs: number): KnownArchive['token'] {
  if (before?.expiresAtMs === expiresAtMs) return before;
  const leftMs = expiresAtMs - nowMs;
  const isRotated = before !== null && expiresAtMs > before.expiresAtMs && leftMs < renewalMs;
  return { expiresAtMs, renewAtMs: expiresAtMs - (isRotated ? leftMs / 10 : renewalMs) };
}

/** What backups and archivers have reported to this node. They report to every node, so a failover changes nothing. */
export class BackupRecords implements LogHold {
  private readonly state: z.infer<typeof saved>;
  private readonly file: SavedFile;
  private readonly holdBytes: BackupRecordsOptions['holdBytes'];

  constructor({ directory, cluster, holdBytes, logger }: BackupRecordsOptions) {
    this.holdBytes = holdBytes;
    const contents = () => this.state;
    this.file = new SavedFile({ directory, name: 'backups.json', what: 'the known backups', contents, logger });
    const { data } = saved.safeParse(this.file.read());
    this.state =
      data?.cluster === cluster ? data : { cluster, backupAtMs: null, archives: [], isRetired: false, erasedOp: 0 };
  }

  /** The one that reported last comes first. */
  get archives(): readonly KnownArchive[] {
    return this.state.archives;
  }

  get backupAtMs(): number | null {
    return this.state.backupAtMs;
  }

  get isRetired(): boolean {
    return this.state.isRetired;
  }

  get afterOp(): number | null {
    return this.archives.length === 0 ? null : Math.min(...this.archives.map(({ op }) => op));
  }

  get bytesMax(): number {
    return this.holdBytes() ?? holdBytesDefault;
  }

  get erasedOp(): number {
    return this.state.erasedOp;
  }

  set erasedOp(op: number) {
    this.state.erasedOp = op;
    if (this.archives.length > 0) this.file.save();
  }

  noteBackup(atMs: number): void {
    this.state.backupAtMs = Math.max(atMs, this.backupAtMs ?? 0);
    this.file.save();
  }

  /** The op may decrease: an archiver fetches ops again when it finds its own copy damaged. */
  noteArchive({ tokenExpiresAtMs, ...report }: ArchiveReport, nowMs: number): void {
    const before = this.archives.find(({ id }) => id === report.id);
    const token = tokenExpiresAtMs === undefined ? null : tokenAfter(before?.token ?? null, tokenExpiresAtMs, nowMs);
    const others = this.archives.filter((each) => each !== before);
    this.state.archives = [{ reportedAtMs: nowMs, token, ...report }, ...others].slice(0, archivesMax);
    this.state.isRetired = false;
    this.file.save();
  }

  retire(id: string): void {
    const others = this.archives.filter((each) => each.id !== id);
    if (others.length === this.archives.length) return;
    this.state.archives = others;
    this.state.isRetired = others.length === 0;
    this.file.save();
  }

  /** Resolves when the pending save has ended. */
  saved(): Promise<void> {
    return this.file.saved();
  }

  close(): Promise<void> {
    return this.file.close();
  }
}
