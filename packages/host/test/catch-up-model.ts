import { randomChance, seedRandom } from '@kimberlite/base';
import { CatchUpPacer } from '../src/catch-up/catch-up-pacer.ts';

// A model of a primary, its callers and its lagging voters, around the real pacer. Writes flow continuously. A size
// of 1 is what the usual load writes in a second, so the usual rate is 1 too.

const opsPerUnit = 100;
const opBytes = 10_000;
const stepSeconds = 0.05;
const stepsPerCheck = 5;
/** What the primary queues for a backup before it drops prepares. */
const unsentMax = 5;

type OverTime = number | ((second: number, isPaced: boolean) => number);

export type Load =
  /** Callers on a schedule. They skip writes while `queuedMax` is outstanding. */
  | { readonly rate: OverTime; readonly queuedMax?: number }
  /** Callers that keep this much outstanding. */
  | { readonly outstanding: number };

export interface Voter {
  /** The rates at which it can apply ops and receive data. */
  readonly speed: OverTime;
  readonly link?: number;
  /** @default the first 60 seconds */
  readonly isDown?: (second: number) => boolean;
  /** The size of a checkpoint that it must fetch when it returns. */
  readonly checkpoint?: number;
  /** Repair takes half of the link, even if new prepares are then lost. A window of large ops does that. */
  readonly isGreedy?: boolean;
  /** It loses a single prepare at this interval, and fetches it at once. */
  readonly lossSeconds?: number;
}

export interface Scenario {
  readonly load: Load;
  /** The rate at which the primary can commit. */
  readonly capacity: OverTime;
  /** Whether the capacity is 0 at times because the quorum's checkpoints lag. */
  readonly isCheckpointBound?: boolean;
  readonly voters: readonly Voter[];
  readonly seconds?: number;
  /** Makes the primary and the voters stall at random for a fifth of the time, without changing their mean rates. */
  readonly noiseSeed?: number;
}

/** A backup that stores new prepares, and fetches what it lacks with the rest of its link. */
class Backup {
  applied = 0;
  /** All that it has stored in its log. */
  stored = 0;
  /** When it first caught up after being behind. */
  caughtUpAt = Number.POSITIVE_INFINITY;
  private wasBehind = false;
  private isLosing = false;
  private unsent = 0;
  private gaps: { from: number; to: number }[] = [];
  private checkpoint: number;

  constructor(checkpoint = 0) {
    this.checkpoint = checkpoint;
  }

  get isSyncing(): boolean {
    return this.checkpoint > 0;
  }

  miss(from: number, to: number): void {
    const last = this.gaps.at(-1);
    if (last?.to === from) last.to = to;
    else if (to > from) this.gaps.push({ from, to });
    this.isLosing ||= to > from;
  }

  /** Receives up to `size` while the log grows from `from` to `to`. Returns whether it has missed prepares. */
  receive(from: number, to: number, size: number, isGreedy: boolean): boolean {
    const wanted = this.unsent + to - from;
    const missing = from - this.unsent - this.stored;
    const sent = Math.min(wanted, isGreedy ? size - Math.min(size / 2, missing) : size);
    this.stored += sent;
    this.unsent = Math.min(unsentMax, wanted - sent);
    this.miss(to - (wanted - sent - this.unsent), to);
    let spare = size - sent;
    const fetched = Math.min(spare, this.checkpoint);
    // The checkpoint is as recent as the backup's return.
    if (fetched > 0 && fetched === this.checkpoint) this.applied = this.gaps.shift()?.to ?? 0;
    this.checkpoint -= fetched;
    spare -= fetched;
    for (let [gap] = this.gaps; gap !== undefined && spare > 0; [gap] = this.gaps) {
      const filled = Math.min(spare, gap.to - gap.from);
      if (filled === gap.to - gap.from) this.gaps.shift();
      gap.from += filled;
      this.stored += filled;
      spare -= filled;
    }
    const { isLosing } = this;
    this.isLosing = false;
    return isLosing;
  }

  apply(size: number, head: number, second: number): void {
    if (!this.isSyncing) this.applied = Math.min(this.applied + size, this.gaps[0]?.from ?? head - this.unsent);
    this.wasBehind ||= head - this.applied > 3;
    if (this.wasBehind && head - this.applied <= 1) this.caughtUpAt = Math.min(this.caughtUpAt, second);
  }
}

/** Returns a factor for each step: 0 during stalls of `seconds` on average, and 1.25 between them. */
function stalls(seed: number | undefined, seconds: number): () => number {
  if (seed === undefined) return () => 1;
  const random = seedRandom(seed);
  let isStalled = false;
  return () => {
    if (randomChance(random, stepSeconds / (isStalled ? seconds : 4 * seconds))) isStalled = !isStalled;
    return isStalled ? 0 : 1.25;
  };
}

/** The fields of a serving primary that the pacer reads. One session sends all writes, numbered by their position. */
function fakePrimary(backups: number) {
  const session = { session: 1, executed: 0 };
  const entry = { header: { bodyLengthBytes: opBytes } };
  const replica = {
    self: 0,
    view: 0,
    now: 0,
    head: 1,
    applied: 1,
    group: { voters: Array.from({ length: backups + 1 }, (_, voter) => voter) },
    wal: { entries: { get: () => entry } },
    checkpointing: { due: [] },
    members: { heard: new Map() },
    clientTable: { sessions: new Map([['client', session]]) },
    intake: { serving: true, queue: [], pace: undefined },
  };
  return { replica, session };
}

const opAt = (position: number): number => 1 + Math.floor(position * opsPerUnit);

function arrivals(load: Load, queued: number, at: (value: OverTime) => number): number {
  if ('outstanding' in load) return load.outstanding - queued;
  return Math.min(at(load.rate) * stepSeconds, (load.queuedMax ?? Number.POSITIVE_INFINITY) - queued);
}

/** Runs until every voter has caught up once, or for the whole of `seconds` if that is given. */
export function simulate({ load, capacity, isCheckpointBound, voters, seconds, noiseSeed }: Scenario) {
  const pacer = new CatchUpPacer();
  const { replica, session } = fakePrimary(voters.length);
  const backups = voters.map(({ checkpoint }) => new Backup(checkpoint));
  const primaryNoise = stalls(noiseSeed, 0.1);
  const voterNoise = stalls(noiseSeed && noiseSeed + 1000, 1.5);
  const seen = { pacedSeconds: 0, pacedFrom: Infinity, pacedUntil: 0, limitMin: Infinity, waitMax: 0, written: 0 };
  let queued = 0;
  for (let step = 1; step * stepSeconds <= (seconds ?? 900); step++) {
    const second = step * stepSeconds;
    const { pace } = replica.intake;
    const at = (value: OverTime): number => (typeof value === 'number' ? value : value(second, pace !== undefined));
    queued += arrivals(load, queued, at);
    const limit = pace === undefined ? Infinity : pace.bytesPerSecond / (opBytes * opsPerUnit);
    const allowed = pace === undefined ? Infinity : Math.max(limit, (1e6 * queued) / pace.waitUsMax);
    const taken = Math.min(queued, stepSeconds * Math.min(allowed, at(capacity) * primaryNoise()));
    const from = seen.written;
    queued -= taken;
    session.executed = seen.written += taken;
    replica.now = second * 1e6;
    replica.head = replica.applied = opAt(seen.written);
    replica.intake.queue = queued > 1e-9 ? [{ client: 'client', session: 1, number: seen.written + queued }] : [];
    replica.checkpointing.due = isCheckpointBound && at(capacity) === 0 ? [1, 2] : [];
    const noise = voterNoise();
    for (const [index, { speed, link = 1000, isGreedy = false, isDown = (each) => each < 60 }] of voters.entries()) {
      const backup = backups[index];
      if (isDown(second)) {
        backup.miss(from, seen.written);
        continue;
      }
      const { lossSeconds } = voters[index];
      const hasLost = lossSeconds !== undefined && step % Math.round(lossSeconds / stepSeconds) === 0;
      const storedOps = opAt(backup.stored);
      if (backup.receive(from, seen.written, link * stepSeconds, isGreedy) || hasLost)
        pacer.observe(replica, { type: 'request-start-view', from: index + 1 });
      for (let op = storedOps; op < opAt(backup.stored) && !backup.isSyncing; op++)
        pacer.observe(replica, { type: 'prepare-ok', from: index + 1, op: replica.head });
      if (backup.isSyncing) pacer.observe(replica, { type: 'request-segments', from: index + 1 });
      backup.apply(at(speed) * noise * stepSeconds, seen.written, second);
      replica.members.heard.set(index + 1, { atUs: replica.now, applied: backup.isSyncing ? 0 : opAt(backup.applied) });
    }
    if (step % stepsPerCheck === 0) pacer.check(replica);
    if (pace !== undefined) {
      seen.pacedSeconds += stepSeconds;
      seen.pacedFrom = Math.min(seen.pacedFrom, second);
      seen.pacedUntil = second;
      seen.limitMin = Math.min(seen.limitMin, limit);
      seen.waitMax = Math.max(seen.waitMax, queued / allowed);
    }
    if (seconds === undefined && backups.every(({ caughtUpAt }) => caughtUpAt < Infinity)) break;
  }
  return { ...seen, caughtUpAt: backups.map(({ caughtUpAt }) => caughtUpAt) };
}
