import { type Op, op as toOp, stateHashInterval } from '@kimberlite/base';
import { ownMark } from '../checkpoint/state.ts';
import { logTimeUs } from '../clock/log-time.ts';
import type { CheckpointMark } from '../protocol/durable-state.ts';
import type { StateReport } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { sessionsHash } from '../sessions/hash.ts';
import { isQuarantined, noReports, type PeerReports } from './state.ts';

// Divergence: a replica whose state is not what the log makes of it, by damage to its memory or by a bug. Everybody
// tells everybody the hash of its state at fixed ops and at rest, and the checksums of its checkpoints. Where a majority agrees
// against a replica, the primary included (pitfall 65), it has diverged; where no majority is possible, all stand still.

/** Distances at which reports are kept and told, in intervals: replicas far apart still find an op they both know. */
const levels = [1, 4, 16, 64, 256, 1024] as const;
const keptPerLevel = 4;
/** Reports in one message: the newest of each level, and the last of a state at rest. */
export const reportsMax: number = levels.length + 1;
/** A state that nothing was applied to for so long is at rest, and compared as it is: the next 64th op may be days away. */
const idleMs = 500;
const marksKept = 4;

const reportAt = <S>(r: Replica<S>, op: Op): StateReport => ({
  op,
  hash: r.machine.stateHash(r.state),
  sessions: sessionsHash(r.clientTable.sessions, op, r.hasher),
});

/** After an op was applied. */
export function reportState<S>(r: Replica<S>, op: Op): void {
  if (op % stateHashInterval !== 0) return;
  r.audit.report = reportAt(r, op);
  noteReports(r, r.self, [r.audit.report], []);
}

/** Before peers are told. All come to rest at the same op, so that they have something to compare there. */
export function reportIfIdle<S>(r: Replica<S>): void {
  const isAtRest =
    r.execution.stateLoaded && r.applied === r.commit && logTimeUs(r) - r.execution.appliedTimestamp >= idleMs * 1000;
  if (!isAtRest || r.applied === 0 || reportsOf(r, r.self).reports[0]?.op === r.applied) return;
  noteReports(r, r.self, [reportAt(r, toOp(r.applied))], []);
}

/** The newest of each level, and the one of a state at rest; descending. */
export function reportsToSend<S>(r: Replica<S>): readonly StateReport[] {
  const { reports } = reportsOf(r, r.self);
  const told = new Set(levels.map((level) => reports.find(({ op }) => isOfLevel(op, level))));
  return reports.filter((report) => told.has(report) || isOffInterval(report.op));
}

/** Of the newest checkpoint, unless it is in doubt. */
export function markToSend<S>(r: Replica<S>): CheckpointMark | null {
  const mark = ownMark(r);
  const isSound = mark !== null && !isQuarantined(r) && !r.checkpointing.damaged.has(mark.checksum);
  return isSound ? mark : null;
}

export const reportsOf = <S>(r: Replica<S>, replica: number): PeerReports =>
  r.divergence.testimonies[replica] ?? noReports;

const isOfLevel = (op: number, level: number): boolean => op % (level * stateHashInterval) === 0;

/** Of a state at rest, at whatever op that was. */
const isOffInterval = (op: number): boolean => !isOfLevel(op, 1);

/** A few of every level, and the latest of a state at rest. */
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

const isSame = (a: StateReport, b: StateReport): boolean =>
  a.op === b.op && a.hash === b.hash && a.sessions === b.sessions;

export function noteReports<S>(
  r: Replica<S>,
  from: number,
  reports: readonly StateReport[],
  marks: readonly CheckpointMark[],
): void {
  const known = reportsOf(r, from);
  const news = reports.filter((report) => !known.reports.some((other) => isSame(report, other)));
  const newMarks = marks.filter(
    (mark) => !known.marks.some((other) => other.op === mark.op && other.checksum === mark.checksum),
  );
  if (news.length === 0 && newMarks.length === 0) return;
  // Said again of the same op it takes the place of what was said before: that replica has made its state anew.
  const kept = known.reports.filter(({ op }) => !news.some((report) => report.op === op));
  const keptMarks = known.marks.filter(({ op }) => !newMarks.some((mark) => mark.op === op));
  const testimony: PeerReports = {
    reports: thinned([...news, ...kept].sort((a, b) => b.op - a.op)),
    marks: [...newMarks, ...keptMarks].sort((a, b) => b.op - a.op).slice(0, marksKept),
  };
  setReports(r, from, testimony);
}

function setReports<S>(r: Replica<S>, from: number, testimony: PeerReports): void {
  const testimonies = r.divergence.testimonies.map((known, replica) => (replica === from ? testimony : known));
  r.divergence = { ...r.divergence, testimonies, isFresh: true };
}

/** That machine is gone, and what it said of its state with it; or what this one said was said of another state. */
export const forgetReports = <S>(r: Replica<S>, replica: number): void => setReports(r, replica, noReports);
