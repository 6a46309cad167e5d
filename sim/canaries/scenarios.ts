import type { Judge, Scenario, Stage } from '@kimberlite/sim';

// Scripted scenarios that trigger bugs, and their shared steps. `a` is the initial primary. Of three replicas, `b` is
// the primary of the next view and `c` of the one after that.

export type Steps = ReturnType<Scenario>;

interface Prepared {
  readonly op: number;
  readonly view: number;
}

/** All replicas, except `without` that are down, are normal in one view and have few uncommitted ops. */
export const steady =
  (stage: Stage, without = 0) =>
  (): boolean => {
    const { states, nodes } = stage.cluster;
    const [first] = states;
    return (
      first !== undefined &&
      states.length === nodes - without &&
      states.every(({ status, view, head }) => status === 'normal' && view === first.view && head - first.commit < 3)
    );
  };

export const isPrimary = (stage: Stage, replica: number, above: number): boolean => {
  const state = stage.state(replica);
  return state !== undefined && state.view > above && stage.isPrimary(replica);
};

/** The replica in `among` that is the normal primary of a view higher than `above`. */
export const leads = (stage: Stage, above: number, ...among: readonly number[]): number | undefined =>
  among.find((replica) => isPrimary(stage, replica, above));

export const viewOf = (stage: Stage, replica: number): number => stage.state(replica)?.view ?? 0;
export const commitOf = (stage: Stage, replica: number): number => stage.state(replica)?.commit ?? 0;
export const headOf = (stage: Stage, replica: number): number => stage.state(replica)?.head ?? 0;

export function cast(stage: Stage): { readonly a: number; readonly b: number; readonly c: number } {
  const a = stage.primary() ?? 0;
  const [b = 1, c = 2] = stage.othersBehind(a);
  return { a, b, c };
}

/** Ends all faults and waits for the cluster to recover. */
export function* settle(stage: Stage, without = 0): Steps {
  stage.judge(null);
  stage.heal();
  stage.boot(...stage.cluster.machines.keys());
  yield stage.within(10, 'all replicas are healthy, but no view starts', steady(stage, without));
}

/**
 * The primary is isolated with an uncommitted tail, and the others commit different ops in a new view. Then the new
 * primary is isolated and the old one returns, so the next view chooses between an old long log and a new short one.
 */
export function* oldTailReturns(stage: Stage): Steps {
  for (let round = 0; round < 3; round++) {
    yield steady(stage);
    const { a, b, c } = cast(stage);
    const view = viewOf(stage, a);
    stage.part(a);
    yield () => headOf(stage, a) - commitOf(stage, a) >= 2 && leads(stage, view, b, c) !== undefined;
    const q = leads(stage, view, b, c) ?? b;
    const other = q === b ? c : b;
    yield () => commitOf(stage, q) > commitOf(stage, a);
    stage.part(q);
    const next = Math.max(viewOf(stage, q), viewOf(stage, other));
    yield () => leads(stage, next, a, other) !== undefined;
    yield stage.after(50_000);
    yield* settle(stage);
  }
}

/**
 * A primary that took over in a view change is isolated while the others go through two more views. It returns just
 * when it is due to be primary again.
 */
export function* formerPrimaryReturns(stage: Stage): Steps {
  yield steady(stage);
  const first = cast(stage);
  stage.crash(first.a);
  yield () => leads(stage, viewOf(stage, first.b) - 1, first.b) !== undefined && viewOf(stage, first.b) > 0;
  stage.boot(first.a);
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  stage.part(a);
  yield () => isPrimary(stage, b, view) && commitOf(stage, b) > commitOf(stage, a) + 2;
  stage.crash(b);
  stage.boot(b);
  yield () => isPrimary(stage, c, view) && commitOf(stage, c) > commitOf(stage, a) + 4;
  stage.part(c);
  yield () => leads(stage, viewOf(stage, c), a, b) !== undefined;
  yield stage.after(300_000);
  yield* settle(stage);
}

/** The next prepare that `a` makes, once it has been sent. */
export function watchPrepare(a: number): { readonly judge: Judge; readonly seen: () => Prepared | null } {
  let seen: Prepared | null = null;
  const judge: Judge = (from, _to, message) => {
    if (from === a && message.type === 'prepare' && seen === null) {
      const { op, view } = message.prepare.header;
      if (view === message.view) seen = { op, view };
    }
    return 'pass';
  };
  return { judge, seen: () => seen };
}

/**
 * Only `b` receives an op from `a`. `c` starts a view without the op, and no other replica learns that log. Then `a`
 * and `b` form a view that keeps the op, and the ack that `b` sent in the first view arrives in this last one.
 *
 * - `b-misses-view`: `b` never learns that the last view started. If `a` commits the op there, on the old ack or on
 *   none, `b` and `c` continue without it.
 * - `b-joins-view`: the op commits in the last view, and `c` returns with a different prepare from a higher view.
 */
export const loneLogView = (how: 'b-misses-view' | 'b-joins-view'): Scenario =>
  function* (stage: Stage): Steps {
    yield steady(stage);
    const { a, b, c } = cast(stage);
    const { judge, seen } = watchPrepare(a);
    stage.judge((from, to, message, frame) => {
      judge(from, to, message, frame);
      const x = seen();
      if (x === null) return 'pass';
      if (from === a && to === c && message.type === 'prepare') return 'lose';
      if (from === b && to === a && message.type === 'prepare-ok' && message.op >= x.op) return 'hold';
      return 'pass';
    });
    yield () => seen() !== null;
    const x = seen();
    if (x === null) return;
    stage.crash(a);
    yield () => stage.heldCount > 0;
    stage.part(b);
    stage.boot(a);
    stage.judge((from, to, message) => {
      const news = message.type === 'start-view' || message.type === 'heartbeat' || message.type === 'prepare';
      return from === c && to === a && news ? 'lose' : 'pass';
    });
    yield () => isPrimary(stage, c, x.view);
    const lone = viewOf(stage, c);
    if (how === 'b-joins-view') yield () => headOf(stage, c) >= x.op;
    stage.part(c);
    stage.judge((from, to, message) => {
      const news = message.type === 'start-view' || message.type === 'heartbeat' || message.type === 'prepare';
      return how === 'b-misses-view' && from === a && to === b && news ? 'lose' : 'pass';
    });
    yield () => leads(stage, lone, a, b) !== undefined;
    stage.note(`view ${viewOf(stage, a)} of ${a} and ${b} has op ${x.op}`);
    stage.release();
    if (how === 'b-misses-view') yield stage.after(600_000);
    // Continue at once, or later ops would push this one out of the suffix.
    else yield () => Math.max(commitOf(stage, a), commitOf(stage, b)) >= x.op;
    const next = Math.max(viewOf(stage, a), viewOf(stage, b));
    if (how === 'b-misses-view') stage.crash(a);
    stage.judge(null);
    stage.part(a);
    yield () => leads(stage, next, b, c) !== undefined;
    yield stage.after(300_000);
    yield* settle(stage);
  };

/**
 * Lets `a` commit its next op with acks from `holders` alone. They receive nothing after it, and the others nothing.
 */
export function* committedBy(
  stage: Stage,
  a: number,
  holders: readonly number[],
): Generator<() => boolean, Prepared, void> {
  const { judge, seen } = watchPrepare(a);
  stage.judge((from, to, message, frame) => {
    judge(from, to, message, frame);
    const x = seen();
    if (x === null || from !== a) return 'pass';
    // Drop everything else, so that only `a` knows the commit number.
    const isWatchedOp = message.type === 'prepare' && message.prepare.header.op === x.op;
    return isWatchedOp && holders.includes(to) ? 'pass' : 'lose';
  });
  yield () => seen() !== null && commitOf(stage, a) >= (seen()?.op ?? 0);
  // Time for the answer to reach its client.
  yield stage.after(5_000);
  const x = seen();
  if (x === null) throw new Error('the awaited op exists');
  return x;
}

/**
 * A new primary has an op in memory only. Of five replicas, `a`, `c` and `d` commit an op. `b` is the next primary,
 * fetches the op from `d`, and crashes before it is on disk; so do `a` and `d`. Only `c` can prevent its truncation.
 *
 * - `corrupt`: the copy on `c` is corrupt, and `c` has installed the new view's log.
 * - `not-installed`: `c` knows of the new view but has not received its log.
 */
export const inMemoryOnly = (how: 'corrupt' | 'not-installed'): Scenario =>
  function* (stage: Stage): Steps {
    yield steady(stage);
    const a = stage.primary() ?? 0;
    const [b = 1, c = 2, d = 3, e = 4] = stage.othersBehind(a);
    const x = yield* committedBy(stage, a, [c, d]);
    if (how === 'corrupt') {
      if (!stage.rot(c, x.op)) return;
      stage.crash(c);
      stage.boot(c);
    }
    let fetching = false;
    stage.judge((from, to, message) => {
      if (from === a || to === a) return 'lose';
      const body = message.type === 'repair-prepare' || message.type === 'prepare';
      if (body && (to === c || to === e)) return 'lose';
      if (
        how === 'not-installed' &&
        to === c &&
        (message.type === 'start-view' || message.type === 'start-view-change')
      )
        return 'lose';
      if (how === 'not-installed' && from === c && message.type === 'start-view-change') return 'lose';
      if (from === b && message.type === 'request-prepare') fetching = true;
      return 'pass';
    });
    yield () => fetching || isPrimary(stage, b, x.view);
    stage.slowDisk(b, 60);
    yield () => isPrimary(stage, b, x.view);
    const view = viewOf(stage, b);
    yield () =>
      how === 'corrupt'
        ? stage.state(c)?.status === 'normal' && viewOf(stage, c) === view
        : stage.state(c)?.viewChange.askingView === view;
    stage.crash(a, b, d);
    stage.slowDisk(b, 1);
    stage.boot(b);
    stage.judge(null);
    yield stage.after(2_000_000);
    yield* settle(stage);
  };

/**
 * Only `a` and `c` have a committed op. `a` goes down and `damage` hits the copy on `c`. The op must not be treated as
 * one that never existed.
 */
export const lastCopy = (damage: (stage: Stage, c: number, op: number) => boolean, without = 0): Scenario =>
  function* (stage: Stage): Steps {
    yield steady(stage);
    const { a, c } = cast(stage);
    const x = yield* committedBy(stage, a, [c]);
    stage.crash(a, c);
    if (!damage(stage, c, x.op)) return;
    stage.judge(null);
    stage.boot(c);
    yield stage.after(2_000_000);
    yield* settle(stage, without);
  };

export const corrupted = (stage: Stage, c: number, op: number): boolean => stage.rot(c, op);

/** Corrupts the prepare and replaces its header record with that of another op. */
export const misplaced = (stage: Stage, c: number, op: number): boolean =>
  stage.rot(c, op) && stage.misplaceHeader(c, op - 1, op);

/** Replaces the disk with an empty one. */
export const wiped = (stage: Stage, c: number): boolean => {
  stage.wipe(c);
  return true;
};

/**
 * A backup has the second of two ops but not the first.
 *
 * - `split`: the other backup has the first, so both commit. Then all three crash, and the primary stays down.
 * - `above`: only the primary has the first.
 */
export const hole = (how: 'split' | 'above'): Scenario =>
  function* (stage: Stage): Steps {
    yield steady(stage);
    const { a, b, c } = cast(stage);
    const { judge, seen } = watchPrepare(a);
    stage.judge((from, to, message, frame) => {
      judge(from, to, message, frame);
      const x = seen();
      if (x === null) return 'pass';
      if (message.type === 'repair-prepare' && message.prepare.header.op >= x.op) return 'lose';
      if (from !== a || message.type !== 'prepare') return 'pass';
      const { op } = message.prepare.header;
      if (op === x.op) return how === 'split' && to === b ? 'pass' : 'lose';
      return op === x.op + 1 && to === c ? 'pass' : 'lose';
    });
    yield () => seen() !== null;
    const x = seen();
    if (x === null) return;
    yield () => stage.state(c)?.wal.slots.get(x.op + 1)?.durable != null;
    // Hide the commit number: a replica never truncates an op that it knows is committed.
    stage.judge((from) => (from === a ? 'lose' : 'pass'));
    if (how === 'split') yield () => commitOf(stage, a) > x.op;
    yield stage.after(5_000);
    stage.crash(a);
    if (how === 'split') {
      stage.crash(b, c);
      stage.boot(b, c);
    }
    stage.judge(null);
    yield () => leads(stage, x.view, b, c) !== undefined;
    yield stage.after(500_000);
    yield* settle(stage);
  };

/** The primary can send but not receive. The backups must replace it. */
export function* deafPrimary(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  stage.cluster.network.cut(b, a, true);
  stage.cluster.network.cut(c, a, true);
  const before = stage.workload.history.answered;
  const answered = (): boolean => stage.workload.history.answered > before + 50;
  yield stage.within(10, 'no calls complete while the primary receives no messages', answered);
  yield* settle(stage);
}

/** The primary of four voters reaches one backup only: enough to commit, but not to renew its clock samples. */
export function* partlyIsolatedPrimary(stage: Stage): Steps {
  yield steady(stage);
  const { a } = cast(stage);
  for (const backup of stage.othersBehind(a).slice(1)) {
    stage.cluster.network.cut(a, backup, true);
    stage.cluster.network.cut(backup, a, true);
  }
  // Longer than a clock sample lives.
  yield stage.after(11_000_000);
  const { history } = stage.workload;
  const before = history.acknowledged;
  yield stage.within(5, 'a majority is connected, and no write commits', () => history.acknowledged > before + 5);
  yield* settle(stage);
}

/** A backup can send but not receive. The primary must keep its view. */
export function* deafBackup(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  stage.cluster.network.cut(a, c, true);
  stage.cluster.network.cut(b, c, true);
  const view = viewOf(stage, a);
  yield stage.after(2_000_000);
  yield stage.within(0.1, 'a backup that receives no messages deposed the primary', () =>
    isPrimary(stage, a, view - 1),
  );
  yield* settle(stage);
}

/** The primary is down, and the network keeps replaying its last heartbeat. */
export function* replayedHeartbeats(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  let last: Uint8Array | null = null;
  stage.judge((from, _to, message, frame) => {
    if (from === a && message.type === 'heartbeat') last = frame;
    return 'pass';
  });
  yield () => last !== null;
  yield stage.after(200_000);
  stage.crash(a);
  const before = stage.workload.history.answered;
  const answered = (): boolean => stage.workload.history.answered > before + 50;
  const enough = stage.within(10, 'no calls complete after the primary died', answered);
  while (!enough() && stage.cluster.failure === null) {
    if (last !== null) for (const backup of [b, c]) stage.send(a, backup, last);
    yield stage.after(30_000);
  }
  yield* settle(stage);
}

/**
 * A query waits at a new primary `b`, whose confirmation rounds reach no backup. Three views later, and before the
 * query expires, `b` is primary again and reuses the same round numbers. Clients can reach only `b`.
 */
export function* readReturns(stage: Stage): Steps {
  // Let the clients register.
  yield stage.after(500_000);
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  const { links } = stage.cluster;
  for (const client of [0, 1, 2, 3, 4]) for (const node of [a, c]) links.cut(client, node, true);
  // Dropping the votes keeps `b` primary until a query arrives.
  stage.judge((from, _to, { type }) =>
    type === 'start-view-change' || (from === b && (type === 'heartbeat' || type === 'prepare')) ? 'lose' : 'pass',
  );
  stage.crash(a);
  stage.boot(a);
  const late = stage.after(3_000_000);
  yield () => late() || (stage.state(b)?.reading.queries.size ?? 0) > 0;
  stage.judge((from, _to, message) => (from === b && 'view' in message && message.view === view + 1 ? 'lose' : 'pass'));
  // A restarted primary enters the next view at once.
  for (const next of [c, a]) {
    yield () => isPrimary(stage, next, view + 1);
    stage.crash(next);
    stage.boot(next);
  }
  yield stage.after(1_000_000);
  links.heal();
  yield* settle(stage);
}

/** The primary is isolated with an uncommitted tail while the others commit different ops there. Then it reconnects. */
export function* oldTailHeals(stage: Stage): Steps {
  for (let round = 0; round < 3; round++) {
    yield steady(stage);
    const { a, b, c } = cast(stage);
    const view = viewOf(stage, a);
    stage.part(a);
    yield () => headOf(stage, a) - commitOf(stage, a) >= 2 && leads(stage, view, b, c) !== undefined;
    const q = leads(stage, view, b, c) ?? b;
    yield () => commitOf(stage, q) > commitOf(stage, a);
    stage.heal();
    yield stage.after(200_000);
    yield* settle(stage);
  }
}

/**
 * A query arrives at an isolated primary that does not know it was replaced. The replies to an earlier confirmation
 * round are delayed until then. The reader is connected only to that primary.
 */
export function* readAtOldPrimary(stage: Stage): Steps {
  const reader = 2;
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  const { links } = stage.cluster;
  for (const node of [b, c]) links.cut(reader, node, true);
  yield stage.after(500_000);
  let round = 0;
  stage.judge((_from, to, message) => {
    const echoes = to === a && (message.type === 'heartbeat-ok' || message.type === 'prepare-ok');
    return echoes && message.round > 0 && message.round >= round ? 'hold' : 'pass';
  });
  round = (stage.state(a)?.reading.startedRound ?? 0) + 1;
  yield () => stage.heldCount > 0;
  stage.judge((from, to) => (from === a || to === a ? 'lose' : 'pass'));
  for (const client of [0, 1, 3, 4]) links.cut(client, a, true);
  yield () => leads(stage, view, b, c) !== undefined;
  const q = leads(stage, view, b, c) ?? b;
  yield () => commitOf(stage, q) > commitOf(stage, a) + 2;
  const { nowUs } = stage.cluster.scheduler;
  const { calls } = stage.workload.history;
  // The query must start after the new commits, or the old value would be a valid answer.
  yield () => calls.some(({ client, end, invokedUs }) => client === reader && end === null && invokedUs > nowUs);
  yield stage.after(5_000);
  stage.release();
  yield stage.after(100_000);
  links.heal();
  yield* settle(stage);
}
