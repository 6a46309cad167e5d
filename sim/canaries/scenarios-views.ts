import type { Stage } from '@kimberlite/sim';
import {
  cast,
  commitOf,
  committedBy,
  isPrimary,
  leads,
  settle,
  type Steps,
  steady,
  viewOf,
  watchPrepare,
} from './scenarios.ts';

// Scenarios about what a new view inherits. `scenarios.ts` defines the roles `a`, `b` and `c`.

/**
 * `a` and `b` commit an op. `b` and `c` enter the next view, which never installs a log because its primary `b`
 * receives no do_view_change, and move on again. Then `b` is isolated and `c` forms a view with `a`. `c` lacks the op,
 * and having been in the view without a log must not make it outrank `a`.
 */
export function* viewWithoutLog(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const x = yield* committedBy(stage, a, [b]);
  stage.part(a);
  stage.judge((_from, _to, message) => (message.type === 'do-view-change' ? 'lose' : 'pass'));
  yield () => viewOf(stage, c) >= x.view + 2;
  stage.part(b);
  stage.judge(null);
  yield () => leads(stage, x.view, a, c) !== undefined;
  yield stage.after(300_000);
  yield* settle(stage);
}

/**
 * `a` and `b` commit an op, and its client gets the reply. `b` is the next primary. It cannot commit the op in its view
 * for a while because the acks of `c` are delayed, but read confirmations do arrive.
 */
export function* readBeforeInherited(stage: Stage): Steps {
  // Let the clients register.
  yield stage.after(500_000);
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const x = yield* committedBy(stage, a, [b]);
  stage.crash(a);
  stage.judge((from, to, message) => (from === c && to === b && message.type === 'prepare-ok' ? 'hold' : 'pass'));
  yield () => isPrimary(stage, b, x.view);
  yield stage.after(800_000);
  stage.release();
  yield* settle(stage);
}

/**
 * `b` has an op from `a` whose client has no reply. `b` is the next primary, and cannot commit the op until after the
 * client has resent its request.
 */
export function* requestResent(stage: Stage): Steps {
  yield stage.after(500_000);
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const { judge, seen } = watchPrepare(a);
  stage.judge((from, to, message, frame) => {
    judge(from, to, message, frame);
    const x = seen();
    if (x === null) return 'pass';
    if (to === a && message.type === 'prepare-ok') return message.op >= x.op ? 'lose' : 'pass';
    if (from !== a || message.type !== 'prepare') return 'pass';
    return to === b && message.prepare.header.op === x.op ? 'pass' : 'lose';
  });
  yield () => seen() !== null;
  const x = seen();
  if (x === null) return;
  yield () => stage.state(b)?.wal.slots.get(x.op)?.durable != null;
  stage.crash(a);
  stage.judge((from, to, message) => (from === c && to === b && message.type === 'prepare-ok' ? 'hold' : 'pass'));
  yield () => isPrimary(stage, b, x.view);
  yield stage.after(2_000_000);
  stage.release();
  yield* settle(stage);
}

/**
 * `b` has an op from `a`. In the next view, `c` receives it from `b` as a resent prepare rather than through repair.
 */
export function* sentAgainInNextView(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const x = yield* committedBy(stage, a, [b]);
  stage.crash(a);
  stage.judge((from, to, message) =>
    from === b && to === c && message.type === 'repair-prepare' && message.prepare.header.op === x.op ? 'lose' : 'pass',
  );
  yield () => isPrimary(stage, b, x.view) && commitOf(stage, b) >= x.op;
  yield stage.after(300_000);
  yield* settle(stage);
}

/**
 * The clock of `a` is ahead and that of `c` is behind. `a` is isolated and prepares ops that no other replica receives.
 * `b` starts a view without them, and is isolated once `c` has its log. Then `c` starts a view with `a` and truncates
 * them.
 */
export function* slowClockLeads(stage: Stage): Steps {
  const skew = (replica: number, skewUs: number): void =>
    stage.cluster.machines[replica]?.clock.setError({ skewUs, driftPpm: 0 });
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  // The monotonic clock leaps too, so `a` sees no jump. The lead must outlast two view changes.
  const clock = stage.cluster.machines[a]?.clock;
  clock?.boot(clock.read().monotonicUs + 3_000_000);
  skew(a, 3_000_000);
  skew(c, -900_000);
  stage.part(a);
  yield () => leads(stage, view, b, c) !== undefined;
  const q = leads(stage, view, b, c) ?? b;
  const next = viewOf(stage, q);
  yield () => [b, c].every((each) => stage.state(each)?.logView === next);
  stage.part(q);
  yield () => leads(stage, next, a, b, c) !== undefined;
  yield stage.after(300_000);
  skew(a, 0);
  skew(c, 0);
  yield* settle(stage);
}

/** A restarted backup needs repair, and one of its two peers does not answer: first one, then the other. */
export function* slowPeer(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  for (const slow of [a, b]) {
    const before = commitOf(stage, a);
    stage.crash(c);
    yield () => commitOf(stage, a) > before + 12;
    const reached = commitOf(stage, a);
    stage.judge((from, to, message) =>
      from === slow && to === c && message.type === 'repair-prepare' ? 'lose' : 'pass',
    );
    stage.boot(c);
    const hasAll = (): boolean => (stage.state(c)?.applied ?? 0) >= reached;
    yield stage.within(10, 'a backup never finishes repair while one peer is slow', hasAll);
    stage.judge(null);
  }
  yield* settle(stage);
}
