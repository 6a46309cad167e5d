import { formatSize } from '@kimberlite/base/internal';
import type { Host } from '@kimberlite/host';
import type { StatusWarning } from '@kimberlite/wire';
import { type BackupRecords, isPresent, type KnownArchive, type KnownArchiver } from '../storage/backup-records.ts';
import { readOps, trustedSource } from './source.ts';

/**
 * How long an archiver may be silent before it counts as late. An archiver reports every 30 seconds, and a node that
 * does not answer delays it by a few more.
 */
const silenceMsMax = 50_000;
/** The further time that a standby gets to take over and report. */
const takeoverMsMax = 40_000;
/**
 * How long an archiver may be without its standby before a warning. The standby's host may take this long to restart.
 */
const aloneMsMax = 300_000;
/** How often the node tries to read the op that a stopped archiver needs next. */
const probeEveryMs = 2000;

const timeText = (atMs: number): string => new Date(atMs).toISOString().replace(/\.\d+/, '');

/**
 * Warns of what would lead to a gap in an archive, or to a failed restore. Each warning names the archive that is
 * furthest behind.
 */
export class ArchiveWarnings {
  private readonly records: BackupRecords;
  private readonly host: () => Host<unknown>;
  /** When this node started. No archiver could report to it before then. */
  private readonly startedAtMs = Date.now();
  private probedAtMs = Number.NEGATIVE_INFINITY;
  private lostOp: number | null = null;

  constructor(records: BackupRecords, host: () => Host<unknown>) {
    this.records = records;
    this.host = host;
  }

  current(nowMs = Date.now()): readonly StatusWarning[] {
    const archives = this.records.archives.toSorted((a, b) => a.op - b.op);
    const archivers = this.records.archivers.filter((each) => isPresent(each, nowMs));
    const running = archives.filter((each) => isPresent(each, nowMs));
    const found = [
      this.records.replacement.warning(),
      this.stopped(archives, nowMs),
      this.filling(archives),
      expiring([...archives, ...archivers.filter(({ isStandby }) => isStandby)], nowMs),
      this.alone(running, nowMs),
      behind(running),
      hindered(archivers),
      keepsUnsent(archivers),
      damaged(archives),
      overdue(archives, nowMs),
    ];
    return found.filter((warning) => warning !== null);
  }

  private stopped(archives: readonly KnownArchive[], nowMs: number): StatusWarning | null {
    const archive = archives.find(({ isStopped, reportedAtMs, term }) => {
      const lateMs = nowMs - Math.max(reportedAtMs, this.startedAtMs) - (isStopped ? 0 : silenceMsMax);
      return term === undefined ? isStopped || lateMs > 0 : lateMs > takeoverMsMax;
    });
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

  private alone(archives: readonly KnownArchive[], nowMs: number): StatusWarning | null {
    for (const { location, term } of archives) {
      const all = this.records.archivers.filter((each) => each.location === location);
      const sinceMs = Math.max(
        this.startedAtMs,
        ...all.map((each) => (each.isStandby ? each.reportedAtMs : each.sinceMs)),
      );
      if (term === undefined || nowMs - sinceMs <= aloneMsMax) continue;
      const fix = 'Start the archivers of the other hosts, and check their logs.';
      return { code: 'archiver-alone', message: `no archiver stands by to take over ${location}. ${fix}` };
    }
    return null;
  }

  private heldText(): string {
    const { sizeBytes, bytesMax } = this.host().archiveHold;
    const size = formatSize(sizeBytes, { round: 'nearest', showsUnit: false });
    return `${size} of at most ${formatSize(bytesMax, { round: 'nearest' })} of log`;
  }

  /**
   * Checks whether an op is still available by reading it. Only a read covers every way to lose one: the limit on held
   * log, an erasure, state sync and damage.
   */
  private async probe(op: number): Promise<void> {
    if (performance.now() - this.probedAtMs < probeEveryMs) return;
    this.probedAtMs = performance.now();
    const source = trustedSource(this.host());
    if (!source.ok || op > source.value.replica.checkpointing.trimmed) return;
    this.lostOp = (await readOps(source.value, op, op)).length === 0 ? op : null;
  }
}

function expiring(holders: readonly (KnownArchive | KnownArchiver)[], nowMs: number): StatusWarning | null {
  for (const holder of holders) {
    const { location, token } = holder;
    if (token === null || nowMs < token.renewAtMs) continue;
    const who = `the archiver of ${location}${'name' in holder ? ` that stands by on ${holder.name}` : ''}`;
    const when = `${nowMs < token.expiresAtMs ? 'expires' : 'expired'} at ${timeText(token.expiresAtMs)}`;
    const fix = 'Run `kimberlite cluster up`, or put a new one into its token file; it needs no restart.';
    return { code: 'archiver-token-expiring', message: `the token of ${who} ${when}. ${fix}` };
  }
  return null;
}

function behind(archives: readonly KnownArchive[]): StatusWarning | null {
  for (const { location, current, reportedAtMs } of archives) {
    if (current === undefined || reportedAtMs - current.atMs <= current.lagMsMax) continue;
    const fix = "Check the archiver's log, the store and its credentials.";
    return { code: 'archive-behind', message: `${location} was last up to date at ${timeText(current.atMs)}. ${fix}` };
  }
  return null;
}

function hindered(archivers: readonly KnownArchiver[]): StatusWarning | null {
  const [first] = archivers
    .filter(({ problem }) => problem !== undefined)
    .toSorted((a, b) => (a.name < b.name ? -1 : 1));
  if (first === undefined) return null;
  const { name, isStandby, problem } = first;
  return {
    code: 'archiver-problem',
    message: `the archiver on ${name} ${isStandby ? 'cannot take over' : 'reports'}: ${problem}`,
  };
}

function keepsUnsent(archivers: readonly KnownArchiver[]): StatusWarning | null {
  const [first] = archivers
    .flatMap(({ name, unsent }) => (unsent === undefined ? [] : `${unsent} on ${name}`))
    .toSorted();
  if (first === undefined) return null;
  const problem = `the backup ${first} may be the only copy of some ops, and keeps tenants that are erased later`;
  return { code: 'archiver-unsent', message: `${problem}. Move it to a safe place, or delete it.` };
}

function damaged(archives: readonly KnownArchive[]): StatusWarning | null {
  for (const { location, verification } of archives) {
    if (!verification?.damage) continue;
    const outlook = 'Restores that need such a file fail, but those from a later base do not';
    const fix = 'Check the store, and list the damage with `kimberlite verify`.';
    return { code: 'archive-damaged', message: `${location} is damaged (${verification.damage}). ${outlook}. ${fix}` };
  }
  return null;
}

function overdue(archives: readonly KnownArchive[], nowMs: number): StatusWarning | null {
  for (const { location, verification } of archives) {
    if (verification === undefined || nowMs < verification.overdueAtMs) continue;
    const last = verification.atMs === null ? 'none has ended yet' : `the last ended at ${timeText(verification.atMs)}`;
    const fix = "Check the archiver's log, or verify less often.";
    return { code: 'archive-unverified', message: `the verification of ${location} is overdue: ${last}. ${fix}` };
  }
  return null;
}
