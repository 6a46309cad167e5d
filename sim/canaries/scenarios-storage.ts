import type { Scenario, Stage } from '@kimberlite/sim';
import {
  cast,
  commitOf,
  committedBy,
  headOf,
  isPrimary,
  leads,
  settle,
  type Steps,
  steady,
  viewOf,
  watchPrepare,
} from './scenarios.ts';

// Scenarios about what is on disk when a replica goes down. `scenarios.ts` defines the roles `a`, `b` and `c`.

const everyone = (stage: Stage): readonly number[] => [...stage.cluster.machines.keys()];

/** All replicas repeatedly lose power just as a client receives a reply. */
export function* powerCutAfterAnswer(stage: Stage): Steps {
  for (let round = 0; round < 12; round++) {
    yield steady(stage);
    const { history } = stage.workload;
    const before = history.answered;
    yield () =>
      history.answered > before + 2 &&
      history.calls.some(({ type, end }) => type !== 'get' && end?.returnedUs === stage.cluster.scheduler.nowUs);
    stage.powerCut(...everyone(stage));
    stage.boot(...everyone(stage));
  }
  yield* settle(stage);
}

/** All replicas lose power while at least two are writing the same op. */
export function* powerCutInWrite(stage: Stage): Steps {
  const writing = (): boolean => {
    const ops = stage.cluster.states.flatMap(({ wal }) =>
      [...wal.slots].flatMap(([op, slot]) => (slot.writing === null ? [] : [op])),
    );
    return new Set(ops).size < ops.length;
  };
  for (let round = 0; round < 12; round++) {
    yield steady(stage);
    yield writing;
    yield stage.after(stage.chance(600));
    stage.crash(...everyone(stage));
    stage.boot(...everyone(stage));
  }
  yield* settle(stage);
}

/**
 * The old primary has an uncommitted tail in slots that the next view reuses, and becomes the new primary's only
 * backup. Then both lose power and the new primary stays down. The slots must hold the new prepares.
 */
export function* slotTakenTwice(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  stage.part(a);
  yield () => headOf(stage, a) - commitOf(stage, a) >= 3 && leads(stage, view, b, c) !== undefined;
  const tail = headOf(stage, a);
  const q = leads(stage, view, b, c) ?? b;
  const other = q === b ? c : b;
  stage.part(other);
  yield () => viewOf(stage, a) > view && commitOf(stage, q) >= tail;
  // Hide the commit number, because a replica never truncates an op that it knows is committed.
  stage.judge((from) => (from === q ? 'lose' : 'pass'));
  yield stage.after(3_000);
  stage.powerCut(q, a);
  stage.boot(a);
  stage.judge(null);
  stage.heal();
  yield () => leads(stage, viewOf(stage, a) - 1, a, other) !== undefined && viewOf(stage, a) === viewOf(stage, other);
  yield stage.after(500_000);
  yield* settle(stage);
}

/**
 * A backup with a slow disk is writing an op whose only other copy the primary loses. The next view puts a different
 * prepare at that op, and the backup receives it while the first write is still in progress.
 */
export function* newOpWhileWriting(stage: Stage): Steps {
  for (let round = 0; round < 3; round++) {
    yield steady(stage);
    const { a, c } = cast(stage);
    stage.slowFiles(c, 'segment', 200);
    stage.slowFiles(c, 'headers', 1500);
    stage.slowFiles(a, 'segment', 100);
    yield stage.after(200_000);
    const { judge, seen } = watchPrepare(a);
    stage.judge((from, to, message, frame) => {
      judge(from, to, message, frame);
      const x = seen();
      if (x === null || from !== a) return 'pass';
      return to === c && message.type === 'prepare' && message.prepare.header.op === x.op ? 'pass' : 'lose';
    });
    yield () => seen() !== null;
    const x = seen();
    if (x === null) return;
    yield () => stage.state(c)?.wal.slots.get(x.op)?.writing != null;
    stage.powerCut(a);
    stage.slowFiles(a, 'segment', 1);
    // A restarted primary enters the next view at once.
    stage.boot(a);
    stage.judge(null);
    yield () => viewOf(stage, c) > x.view && headOf(stage, c) >= x.op;
    yield stage.after(2_000_000);
    for (const prefix of ['segment', 'headers']) stage.slowFiles(c, prefix, 1);
    yield* settle(stage);
  }
}

/** Slows this replica's disk during the fault phase. */
export const slowDiskOf = (replica: number): Scenario =>
  function* (stage: Stage): Steps {
    yield steady(stage);
    stage.slowDisk(replica, 60);
    yield stage.after(4_000_000);
    stage.slowDisk(replica, 1);
  };

/** A backup with a slow disk is writing when its view ends. */
export function* writeOutlivesView(stage: Stage): Steps {
  for (let round = 0; round < 4; round++) {
    yield steady(stage);
    const { a, c } = cast(stage);
    stage.slowFiles(c, 'segment', 30);
    stage.slowFiles(c, 'superblock', 300);
    const writing = (replica: number): boolean =>
      [...(stage.state(replica)?.wal.slots ?? [])].some(([, slot]) => slot.writing !== null);
    yield () => writing(c);
    // A restarted primary ends its view at once.
    stage.crash(a);
    stage.boot(a);
    yield stage.after(600_000);
    for (const prefix of ['segment', 'superblock']) stage.slowFiles(c, prefix, 1);
    yield* settle(stage);
  }
}

/** A backup receives a prepare again while still writing it. Only the primary has another copy, and both lose power. */
export function* prepareComesTwice(stage: Stage): Steps {
  yield steady(stage);
  const { a, c } = cast(stage);
  stage.slowDisk(c, 100);
  let frame: Uint8Array | null = null;
  const { judge, seen } = watchPrepare(a);
  stage.judge((from, to, message, bytes) => {
    judge(from, to, message, bytes);
    const x = seen();
    if (x === null || from !== a) return 'pass';
    const isWatchedOp = message.type === 'prepare' && message.prepare.header.op === x.op;
    if (isWatchedOp && to === c) frame = bytes;
    return isWatchedOp && to === c ? 'pass' : 'lose';
  });
  yield () => frame !== null;
  yield stage.after(2_000);
  if (frame !== null) stage.send(a, c, frame);
  yield stage.after(5_000);
  stage.powerCut(a, c);
  stage.slowDisk(c, 1);
  stage.boot(c);
  stage.judge(null);
  yield stage.after(1_000_000);
  yield* settle(stage);
}

/**
 * The old primary has an uncommitted tail, and crashes just after installing the next view's shorter log. The other
 * replicas fill those ops while it is down. After its restart it must not report its old tail.
 */
export function* truncatedTailReturns(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  stage.part(a);
  yield () => headOf(stage, a) - commitOf(stage, a) >= 3 && leads(stage, view, b, c) !== undefined;
  const tail = headOf(stage, a);
  const q = leads(stage, view, b, c) ?? b;
  const other = q === b ? c : b;
  stage.judge((_from, to, message) => (to === a && message.type === 'prepare' ? 'lose' : 'pass'));
  stage.heal();
  yield () => viewOf(stage, a) > view && stage.state(a)?.status === 'normal';
  stage.crash(a);
  stage.judge((from, to) => (from === a || to === a ? 'lose' : 'pass'));
  yield () => commitOf(stage, q) >= tail - 1;
  stage.boot(a);
  yield () => stage.state(a) !== undefined;
  stage.part(q);
  stage.judge(null);
  yield () => leads(stage, viewOf(stage, q), a, other) !== undefined;
  yield stage.after(300_000);
  yield* settle(stage);
}

/** A start_view arrives late, in its own view, when the backup has acknowledged ops beyond it. */
export function* lateStartView(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  let held = false;
  stage.judge((from, to, message) => {
    if (from !== b || to !== c || message.type !== 'start-view' || held) return 'pass';
    held = true;
    return 'hold';
  });
  stage.crash(a);
  yield () => isPrimary(stage, b, view) && viewOf(stage, c) === viewOf(stage, b) && stage.state(c)?.status === 'normal';
  const x = yield* committedBy(stage, b, [c]);
  stage.judge((from) => (from === b ? 'lose' : 'pass'));
  stage.release();
  yield stage.after(10_000);
  stage.crash(b);
  stage.boot(a);
  stage.judge(null);
  yield () => leads(stage, x.view, a, c) !== undefined;
  yield stage.after(300_000);
  yield* settle(stage);
}

/**
 * A repair reply arrives too late. A backup requested a prepare that it missed, a view change truncated that prepare,
 * and the op now has a different prepare that the backup also lacks.
 */
export function* lateRepair(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const { judge, seen } = watchPrepare(a);
  stage.judge((from, to, message, frame) => {
    judge(from, to, message, frame);
    const x = seen();
    if (x === null) return 'pass';
    if (from === a && message.type === 'repair-prepare' && message.prepare.header.op === x.op) return 'hold';
    if (from === a && to === b) return 'lose';
    // Drop the op itself. Later prepares make the backup request it.
    return from === a && message.type === 'prepare' && message.prepare.header.op === x.op ? 'lose' : 'pass';
  });
  yield () => stage.heldCount > 0;
  const x = seen();
  if (x === null) return;
  stage.part(a);
  stage.judge((from, to, message) => {
    const body = message.type === 'prepare' || message.type === 'repair-prepare';
    // Later prepares arrive, so the backup learns that it lacks the op.
    return from === b && to === c && body && message.prepare.header.op === x.op ? 'lose' : 'pass';
  });
  yield () => isPrimary(stage, b, x.view) && viewOf(stage, c) === viewOf(stage, b);
  yield () => headOf(stage, b) >= x.op && headOf(stage, c) >= x.op;
  stage.heal();
  stage.release();
  yield stage.after(20_000);
  yield* settle(stage);
}

/** The primary crashes just after sending a prepare, and restarts before any backup times out. */
export function* primaryRestartsQuickly(stage: Stage): Steps {
  for (let round = 0; round < 6; round++) {
    yield steady(stage);
    const { a } = cast(stage);
    const { judge, seen } = watchPrepare(a);
    stage.judge(judge);
    yield () => seen() !== null;
    stage.crash(a);
    stage.boot(a);
    yield stage.after(100_000);
    yield* settle(stage);
  }
}

/**
 * A sync fails at the only backup that receives an op. The backup must stop rather than trust a retry. Then it and the
 * primary crash.
 */
export function* syncsFail(stage: Stage): Steps {
  for (let round = 0; round < 6; round++) {
    yield steady(stage);
    const { a, c } = cast(stage);
    const { judge, seen } = watchPrepare(a);
    stage.judge((from, to, message, frame) => {
      judge(from, to, message, frame);
      const x = seen();
      if (x === null || from !== a) return 'pass';
      const isWatchedOp = message.type === 'prepare' && message.prepare.header.op === x.op;
      return isWatchedOp && to === c ? 'pass' : 'lose';
    });
    yield () => seen() !== null;
    stage.failNextSync(c);
    yield stage.after(10_000);
    stage.crash(a, c);
    yield* settle(stage);
  }
}

/**
 * A backup acknowledged an op that a view change without it truncated. It receives the new log, which has a different
 * prepare at that op, and loses power before its superblock records the new log.
 */
export function* powerCutWhileInstalling(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const { judge, seen } = watchPrepare(a);
  stage.judge((from, to, message, frame) => {
    judge(from, to, message, frame);
    const x = seen();
    if (x === null) return 'pass';
    if (from === a && to === b) return 'lose';
    return from === c && to === a && message.type === 'prepare-ok' && message.op >= x.op ? 'lose' : 'pass';
  });
  yield () => seen() !== null;
  const x = seen();
  if (x === null) return;
  stage.powerCut(a);
  yield () => stage.state(c)?.wal.slots.get(x.op)?.durable != null;
  stage.part(c);
  stage.judge(null);
  stage.boot(a);
  yield () => leads(stage, x.view, a, b) !== undefined;
  const q = leads(stage, x.view, a, b) ?? b;
  yield () => commitOf(stage, q) > x.op + 1;
  stage.slowFiles(c, 'superblock', 200);
  stage.heal();
  yield () => stage.state(c)?.viewChange.phase === 'installing';
  yield stage.after(15_000);
  stage.powerCut(c);
  stage.slowFiles(c, 'superblock', 1);
  stage.boot(c);
  // Its log view is still the old one. Keep it from becoming primary, so that it sends that to another replica.
  stage.judge((_from, to, message) => (to === c && message.type === 'do-view-change' ? 'lose' : 'pass'));
  stage.crash(q);
  stage.boot(q);
  yield stage.after(1_500_000);
  yield* settle(stage);
}

/**
 * A backup is killed during a superblock write, so its next boot reads unsynced data. The backup is not the next
 * primary, which would rewrite its superblock before sending anything.
 */
export function* killedInFlush(stage: Stage): Steps {
  yield steady(stage);
  const { a, c } = cast(stage);
  stage.slowFiles(c, 'superblock', 40);
  stage.crash(a);
  stage.boot(a);
  yield () => stage.state(c)?.superblock.flushing !== null;
  yield stage.after(stage.chance(40_000));
  stage.kill(c);
  stage.boot(c);
  yield stage.after(500_000);
  stage.slowFiles(c, 'superblock', 1);
  yield* settle(stage);
}
