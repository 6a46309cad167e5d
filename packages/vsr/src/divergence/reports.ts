import { type Op, op as toOp, stateHashInterval } from '@kimberlite/base';
import { ownMark } from '../checkpoint/state.ts';
import { logTimeUs } from '../clock/log-time.ts';
import type { CheckpointMark } from '../protocol/durable-state.ts';
import type { StateReport } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { sessionsHash } from '../sessions/hash.ts';
import { isQuarantined, noReports, type PeerReports } from './state.ts';

// A replica has diverged if memory corruption or a bug made its state differ from the result of its log. Replicas
// exchange checkpoint checksums, and state hashes at fixed ops and when idle. A replica that differs from a majority
// has diverged, even if it is the primary. If no majority is possible, all replicas stop serving.

/**
 * The spacings at which state hashes are kept, in multiples of `stateHashInterval` ops. Each spacing is called a level.
 * Wider levels reach further back, so replicas that are far apart still have a hash for a common op.
 */
const levels = [1, 4, 16, 64, 256, 1024] as const;
const keptPerLevel = 4;
/** The most reports in one message: the newest of each level, and one of an idle state. */
export const reportsMax: number = levels.length + 1;
/** A state unchanged for this long is compared at its current op, because the next regular report may be days away. */
const idleMs = 500;
const marksKept = 4;

export const reportAt = <S>(r: Replica<S>, op: Op): StateReport => ({
  op,
  hash: r.machine.stateHash(r.state),
  sessions: sessionsHash(r.clientTable.sessions, op, r.hasher),
});

/** Hashes the state after an applied op if a regular report is due. */
export function reportState<S>(r: Replica<S>, op: Op): void {
  if (op % stateHashInterval !== 0) return;
  r.audit.report = reportAt(r, op);
  noteReports(r, r.self, [r.audit.report], []);
}

/** Hashes an idle state. All replicas become idle at the same op, so their reports are comparable. */
export function reportIfIdle<S>(r: Replica<S>): void {
  const isAtRest =
    r.execution.stateLoaded && r.applied === r.commit && logTimeUs(r) - r.execution.appliedTimestamp >= idleMs * 1000;
  if (!isAtRest || r.applied === 0 || reportsOf(r, r.self).reports[0]?.op === r.applied) return;
  noteReports(r, r.self, [reportAt(r, toOp(r.applied))], []);
}

/**
 * The state hashes to send to peers, descending by op: the newest one for each spacing in `levels`, and the one taken
 * while idle.
 */
export function reportsToSend<S>(r: Replica<S>): readonly StateReport[] {
  const { reports } = reportsOf(r, r.self);
  const told = new Set(levels.map((level) => reports.find(({ op }) => isOfLevel(op, level))));
  return reports.filter((report) => told.has(report) || isOffInterval(report.op));
}

/** The newest checkpoint's mark, unless it is damaged or untrusted. */
export function markToSend<S>(r: Replica<S>): CheckpointMark | null {
  const mark = ownMark(r);
  const isSound = mark !== null && !isQuarantined(r) && !r.checkpointing.damaged.has(mark.checksum);
  return isSound ? mark : null;
}

export const reportsOf = <S>(r: Replica<S>, replica: number): PeerReports =>
  r.divergence.testimonies[replica] ?? noReports;

const isOfLevel = (op: number, level: number): boolean => op % (level * stateHashInterval) === 0;

/** Whether `op` lies between regular reports, so that only an idle replica reports it. */
const isOffInterval = (op: number): boolean => !isOfLevel(op, 1);

/** Keeps `keptPerLevel` reports of each level, and the latest idle report. */
function thinned(reports: readonly StateReport[]): readonly StateReport[] {
  const counts = levels.map(() => 0);
  const aside = reports.find(({ op }) => isOffInterval(op));
  return reports.filter((report) => {
    const { op } = report;
    let kept = report === aside;
    levels.forEach((level, i) => {
      const count = counts[i] ?? 0;
      if (!isOfLevel(op, level) || count >= keptPerLevel) return;
      counts[i] = count + 1;
      kept = true;
    });
    return kept;
  });
}

const hasReport = (known: PeerReports, { op, hash, sessions }: StateReport): boolean =>
  known.reports.some((other) => other.op === op && other.hash === hash && other.sessions === sessions);

const hasMark = (known: PeerReports, { op, checksum }: CheckpointMark): boolean =>
  known.marks.some((other) => other.op === op && other.checksum === checksum);

export function noteReports<S>(
  r: Replica<S>,
  from: number,
  reports: readonly StateReport[],
  marks: readonly CheckpointMark[],
): void {
  const known = reportsOf(r, from);
  if (reports.every((report) => hasReport(known, report)) && marks.every((mark) => hasMark(known, mark))) return;
  const news = reports.filter((report) => !hasReport(known, report));
  const newMarks = marks.filter((mark) => !hasMark(known, mark));
  // A new report for the same op replaces the old one, because the sender has rebuilt its state.
  const kept = known.reports.filter(({ op }) => !news.some((report) => report.op === op));
  const keptMarks = known.marks.filter(({ op }) => !newMarks.some((mark) => mark.op === op));
  const reported: PeerReports = {
    reports: thinned([...news, ...kept].sort((a, b) => b.op - a.op)),
    marks: [...newMarks, ...keptMarks].sort((a, b) => b.op - a.op).slice(0, marksKept),
  };
  setReports(r, from, reported);
}

function setReports<S>(r: Replica<S>, from: number, reported: PeerReports): void {
  const testimonies = r.divergence.testimonies.map((known, replica) => (replica === from ? reported : known));
  r.divergence = { ...r.divergence, testimonies, isFresh: true };
}

/** Drops a replica's reports after its machine or its state was replaced. */
export const forgetReports = <S>(r: Replica<S>, replica: number): void => setReports(r, replica, noReports);
