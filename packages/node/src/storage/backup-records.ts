import type { Logger } from '@kimberlite/host';
import type { LogHold } from '@kimberlite/log';
import { z } from 'zod';
import { SavedFile } from '../platform/saved-file.ts';
import { ReplacementRecord } from './replacement-record.ts';

/**
 * The default limit on the log that a node retains for archivers that have not copied it yet. It fits two million small
 * ops, each of which takes a block of 4 KiB.
 */
const holdBytesDefault = 8 * 2 ** 30;
/** The most archives that are remembered. One more replaces the archive that has been silent longest. */
const archivesMax = 64;
/** How long before its expiry a token is due for renewal. */
const renewalMs = 14 * 86_400_000;
/**
 * How early to warn that a long-lived token expires. Such a token is easily forgotten, so it gets the same 30 days as a
 * certificate.
 */
const longRenewalMs = 30 * 86_400_000;
/** An archiver counts as present for this long after a report. It reports every 30 seconds, and may miss one. */
const presenceMs = 75_000;

const count = z.number().int().nonnegative();
const knownArchive = z.object({
  id: z.string(),
  /** Where the archive is stored, in the words of its archiver. */
  location: z.string(),
  /** The last op that the archive durably has. */
  op: count,
  reportedAtMs: count,
  /** The archiver has said that it was ending. */
  isStopped: z.boolean(),
  token: z.object({ expiresAtMs: z.number(), renewAtMs: z.number() }).nullable(),
  archiver: z.string().optional(),
  /**
   * If several archivers share a store: its id, and the generation of the archiver that writes to it, which rises with
   * each takeover.
   */
  term: z.object({ store: z.string(), generation: count }).optional(),
  /** When the archive last had the whole log, and how much later it counts as behind. */
  current: z.object({ atMs: z.number(), lagMsMax: z.number() }).optional(),
  /**
   * The state of the archive's scheduled verification, if it has one: when the next is overdue, when the last ran, and
   * the damage found.
   */
  verification: z.object({ overdueAtMs: z.number(), atMs: count.nullable(), damage: z.string().nullable() }).optional(),
});
export type KnownArchive = z.infer<typeof knownArchive>;

/** A process that writes an archive or stands by. It is not saved, because it soon reports again. */
export interface KnownArchiver extends Pick<KnownArchive, 'location' | 'reportedAtMs' | 'isStopped' | 'token'> {
  readonly name: string;
  readonly isStandby: boolean;
  readonly problem: string | undefined;
  /** The path of a local backup on the archiver's host that holds ops which never reached the remote store. */
  readonly unsent: string | undefined;
  /** Since when it has had this role. */
  readonly sinceMs: number;
}

const restoreDrill = z.object({ passedAtMs: count, recoveryMs: count, lossMs: count });
type RestoreDrill = z.infer<typeof restoreDrill>;

const saved = z.object({
  cluster: z.string(),
  backupAtMs: z.number().nullable(),
  archives: z.array(knownArchive).max(archivesMax),
  /** The last archive was retired, and no archiver has reported since. */
  isRetired: z.boolean(),
  erasedOp: count,
  restoreDrill: restoreDrill.optional(),
});

type Reported<Known> = Omit<Known, 'reportedAtMs' | 'token' | 'sinceMs'> & {
  readonly tokenExpiresAtMs: number | undefined;
};

export interface BackupRecordsOptions {
  /** Null for a node in memory. */
  readonly directory: string | null;
  readonly cluster: string;
  readonly holdBytes: () => number | undefined;
  readonly logger: Logger;
}

/**
 * Decides when to warn that an archiver's token needs renewal. A short-lived token that replaces another is being
 * rotated by a program, so the warning waits for the last tenth of its life.
 */
function tokenAfter(before: KnownArchive['token'], expiresAtMs: number, nowMs: number): KnownArchive['token'] {
  if (before?.expiresAtMs === expiresAtMs) return before;
  const leftMs = expiresAtMs - nowMs;
  const isRotated = before !== null && expiresAtMs > before.expiresAtMs && leftMs < renewalMs;
  const noticeMs = leftMs > 4 * longRenewalMs ? longRenewalMs : renewalMs;
  return { expiresAtMs, renewAtMs: expiresAtMs - (isRotated ? leftMs / 10 : noticeMs) };
}

export const isPresent = ({ isStopped, reportedAtMs }: KnownArchive | KnownArchiver, nowMs: number): boolean =>
  !isStopped && nowMs - reportedAtMs <= presenceMs;

/** What backups and archivers have reported to this node. They report to every node, so a failover changes nothing. */
export class BackupRecords implements LogHold {
  /** The known archivers, starting with the one that reported last. */
  archivers: readonly KnownArchiver[] = [];
  readonly replacement: ReplacementRecord;
  private readonly state: z.infer<typeof saved>;
  private readonly file: SavedFile;
  private readonly holdBytes: BackupRecordsOptions['holdBytes'];

  constructor({ directory, cluster, holdBytes, logger }: BackupRecordsOptions) {
    this.holdBytes = holdBytes;
    this.replacement = new ReplacementRecord({ directory, cluster, logger });
    const contents = () => this.state;
    this.file = new SavedFile({ directory, name: 'backups.json', what: 'the known backups', contents, logger });
    const { data } = saved.safeParse(this.file.read());
    this.state =
      data?.cluster === cluster ? data : { cluster, backupAtMs: null, archives: [], isRetired: false, erasedOp: 0 };
  }

  /** The known archives, starting with the one that was reported last. */
  get archives(): readonly KnownArchive[] {
    return this.state.archives;
  }

  get backupAtMs(): number | null {
    return this.state.backupAtMs;
  }

  get restoreDrill(): RestoreDrill | undefined {
    return this.state.restoreDrill;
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

  noteRestoreDrill(drill: RestoreDrill): void {
    this.state.restoreDrill = drill;
    this.file.save();
  }

  /**
   * Records an archiver's report on its archive. The reported op may decrease, because an archiver fetches ops again if
   * its own copy is damaged.
   */
  noteArchive({ tokenExpiresAtMs, ...report }: Reported<KnownArchive>, nowMs: number): void {
    const before = this.archives.find(({ id }) => id === report.id);
    const token = tokenExpiresAtMs === undefined ? null : tokenAfter(before?.token ?? null, tokenExpiresAtMs, nowMs);
    const others = this.archives.filter((each) => each !== before);
    this.state.archives = [{ reportedAtMs: nowMs, token, ...report }, ...others].slice(0, archivesMax);
    this.state.isRetired = false;
    this.file.save();
  }

  noteArchiver({ tokenExpiresAtMs, ...report }: Reported<KnownArchiver>, nowMs: number): void {
    const before = this.archivers.find(({ name, location }) => name === report.name && location === report.location);
    const token = tokenExpiresAtMs === undefined ? null : tokenAfter(before?.token ?? null, tokenExpiresAtMs, nowMs);
    const sinceMs = before?.isStandby === report.isStandby ? before.sinceMs : nowMs;
    const others = this.archivers.filter((each) => each !== before);
    this.archivers = [{ reportedAtMs: nowMs, token, sinceMs, ...report }, ...others].slice(0, archivesMax);
  }

  /** The names of the archivers that could take this archive over. */
  standbysOf({ location }: KnownArchive, nowMs: number): readonly string[] {
    const ready = this.archivers.filter(
      (each) => isPresent(each, nowMs) && each.isStandby && each.problem === undefined,
    );
    return ready.flatMap((each) => (each.location === location ? each.name : [])).toSorted();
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

  async close(): Promise<void> {
    await Promise.all([this.file.close(), this.replacement.close()]);
  }
}
