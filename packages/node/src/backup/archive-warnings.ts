import type { Host } from '@kimberlite/host';
import type { StatusWarning } from '@kimberlite/wire';
import type { BackupRecords, KnownArchive } from '../storage/backup-records.ts';
import { readOps, trustedSource } from './source.ts';

/** An archiver reports every 30 seconds, and a node that does not answer delays it by a few more. */
const silenceMsMax = 50_000;
/** How often the node tries to read the op that a stopped archiver needs next. */
const probeEveryMs = 2000;

const mebibytes = (bytes: number): number => Math.round(bytes / 1_048_576);
const timeText = (atMs: number): string => new Date(atMs).toISOString().replace(/\.\d+/, '');

/** Warns of what would lead to a gap in an archive. Each warning names the archive that is furthest behind. */
export class ArchiveWarnings {
  private readonly records: BackupRecords;
  private readonly host: () => Host<unknown>;
  /** No archiver could report while the node was down. */
  private readonly startedAtMs = Date.now();
  private probedAtMs = Number.NEGATIVE_INFINITY;
  private lostOp: number | null = null;

  constructor(records: BackupRecords, host: () => Host<unknown>) {
    this.records = records;
    this.host = host;
  }

  current(nowMs = Date.now()): readonly StatusWarning[] {
    const archives = this.records.archives.toSorted((a, b) => a.op - b.op);
    const found = [this.stopped(archives, nowMs), this.filling(archives), expiring(archives, nowMs)];
    return found.filter((warning) => warning !== null);
  }

  private stopped(archives: readonly KnownArchive[], nowMs: number): StatusWarning | null {
    const archive = archives.find(
      ({ isStopped, reportedAtMs }) => isStopped || nowMs - Math.max(reportedAtMs, this.startedAtMs) > silenceMsMax,
    );
    if (archive === undefined) return null;
    const { id, location, op, reportedAtMs } = archive;
    void this.probe(op + 1);
    const outlook =
      this.lostOp === op + 1
        ? `This node no longer has op ${op + 1}, so the archive may get a gap`
        : `This node holds ${this.heldText()} for it`;
    const problem = `the archiver of ${location} has not reported since ${timeText(reportedAtMs)}`;
    const fix = `Start it, or run \`kimberlite backup --retire ${id}\`.`;
    return { code: 'archiver-stopped', message: `${problem}. ${outlook}. ${fix}` };
  }

  private filling([archive]: readonly KnownArchive[]): StatusWarning | null {
    if (archive === undefined) return null;
    const { sizeBytes, bytesMax } = this.host().archiveHold;
    if (sizeBytes === 0 || sizeBytes < bytesMax / 2) return null;
    const problem = `this node holds ${this.heldText()} for ${archive.location}, which gets a gap beyond that`;
    const remedy = bytesMax < this.records.bytesMax ? 'enlarge the volume' : 'raise archiveHoldBytes';
    return { code: 'archive-hold-filling', message: `${problem}. Check its archiver and its store, or ${remedy}.` };
  }

  private heldText(): string {
    const { sizeBytes, bytesMax } = this.host().archiveHold;
    return `${mebibytes(sizeBytes)} of at most ${mebibytes(bytesMax)} MiB of log`;
  }

  /** Only a read covers every way to lose an op: the bound, an erasure, state sync and damage. */
  private async probe(op: number): Promise<void> {
    if (performance.now() - this.probedAtMs < probeEveryMs) return;
    this.probedAtMs = performance.now();
    const source = trustedSource(this.host());
    if (!source.ok || op > source.value.replica.checkpointing.trimmed) return;
    this.lostOp = (await readOps(source.value, op, op)).length === 0 ? op : null;
  }
}

function expiring(archives: readonly KnownArchive[], nowMs: number): StatusWarning | null {
  for (const { location, token } of archives) {
    if (token === null || nowMs < token.renewAtMs) continue;
    const when = `${nowMs < token.expiresAtMs ? 'expires' : 'expired'} at ${timeText(token.expiresAtMs)}`;
    const fix = 'Put a new one into its token file; it needs no restart.';
    return { code: 'archiver-token-expiring', message: `the token of the archiver of ${location} ${when}. ${fix}` };
  }
  return null;
}
