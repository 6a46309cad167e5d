import type { Stage } from '@kimberlite/sim';
import { decodeBatch } from '@kimberlite/vsr';
import { cast, commitOf, isPrimary, leads, settle, type Steps, steady, viewOf } from './scenarios.ts';

// Scenarios about sessions and clients. `scenarios.ts` defines the roles `a`, `b` and `c`.

const prepareHeaderBytes = 128;

/**
 * The primary crashes just after a client registers. The next primary has the registration but cannot commit it for a
 * while, and the client's first request arrives meanwhile.
 */
export function* uncommittedRegistration(stage: Stage): Steps {
  // Let the initial clients register.
  yield stage.after(500_000);
  yield steady(stage);
  const { a, b, c } = cast(stage);
  let registration = 0;
  stage.judge((from, _to, message) => {
    if (from !== a) return 'pass';
    if (message.type !== 'prepare') return registration > 0 ? 'lose' : 'pass';
    const { header, bytes } = message.prepare;
    const batch = decodeBatch(bytes.subarray(prepareHeaderBytes));
    const registers = batch.ok && batch.value.some(({ session }) => session === 0);
    if (registers && registration === 0) registration = header.op;
    // Drop later prepares, so that the backups do not learn the commit number.
    return registration === 0 || header.op <= registration ? 'pass' : 'lose';
  });
  stage.workload.crashClient(0, 20_000);
  yield () => registration > 0 && commitOf(stage, a) >= registration;
  yield stage.after(3_000);
  stage.crash(a);
  stage.judge((from, to, message) => (from === c && to === b && message.type === 'prepare-ok' ? 'hold' : 'pass'));
  yield () => isPrimary(stage, b, 0) && stage.heldCount > 0;
  yield stage.after(500_000);
  stage.release();
  yield* settle(stage);
}

/** A client is disconnected until other clients' registrations evict its session. */
export function* sessionEvicted(stage: Stage): Steps {
  yield steady(stage);
  const { nodes, links } = stage.cluster;
  const lost = 0;
  for (let node = 0; node < nodes; node++) links.cut(lost, node, true);
  for (let round = 0; round < 3; round++) {
    for (const client of [1, 2, 3, 4]) stage.workload.crashClient(client, 50_000);
    yield stage.after(400_000);
  }
  links.heal();
  yield stage.after(200_000);
  yield* settle(stage);
}

/**
 * A client is connected only to the primary, which prepares its request and is then isolated. Other ops take that place
 * in the log during the next two views, and then the same replica is primary again.
 */
export function* writeReturns(stage: Stage): Steps {
  const writer = 0;
  yield steady(stage);
  const first = cast(stage);
  const [a, b, c] = [first.b, first.c, first.a];
  const { links } = stage.cluster;
  for (const node of [b, c]) links.cut(writer, node, true);
  for (const client of [1, 2, 3, 4]) links.cut(client, a, true);
  yield stage.after(500_000);
  stage.crash(c);
  stage.boot(c);
  yield () => leads(stage, 0, a) !== undefined;
  const view = viewOf(stage, a);
  const { nowUs } = stage.cluster.scheduler;
  const { calls } = stage.workload.history;
  yield () =>
    calls.some(({ client, type, end }) => client === writer && type !== 'get' && (end?.returnedUs ?? 0) > nowUs);
  stage.part(a);
  yield () => (stage.state(a)?.head ?? 0) > commitOf(stage, a);
  yield () => isPrimary(stage, b, view) && commitOf(stage, b) > commitOf(stage, a) + 2;
  stage.crash(b);
  stage.boot(b);
  yield () => isPrimary(stage, c, view) && commitOf(stage, c) > commitOf(stage, a) + 6;
  stage.part(c);
  yield () => leads(stage, viewOf(stage, c), a, b) !== undefined;
  yield stage.after(500_000);
  links.heal();
  yield* settle(stage);
}

/** The primary is down. One backup has entered the next view, and the other has missed its votes. */
export function* viewsApart(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  stage.judge((from, to, message) =>
    from === b && to === c && message.type === 'start-view-change' ? 'lose' : 'pass',
  );
  stage.crash(a);
  yield () => viewOf(stage, b) > view;
  stage.judge(null);
  const before = stage.workload.history.answered;
  const answered = (): boolean => stage.workload.history.answered > before + 20;
  yield stage.within(10, 'no calls complete while one replica is a view ahead of the other', answered);
  yield* settle(stage);
}

/** A backup receives the other backup's votes, but its own messages are lost. It may advance by only one view. */
export function* oneWayVotes(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  stage.judge((from, to) => (from === c && to === b ? 'lose' : 'pass'));
  stage.crash(a);
  yield stage.after(3_000_000);
  yield* settle(stage);
}

/** Each backup briefly loses the primary's messages, one long after the other. */
export function* votesFarApart(stage: Stage): Steps {
  yield steady(stage);
  const { a, b, c } = cast(stage);
  const view = viewOf(stage, a);
  for (const [backup, pauseUs] of [
    [c, 2_000_000],
    [b, 600_000],
  ] as const) {
    let votes = 0;
    stage.judge((from, to, message) => {
      if (from === backup && message.type === 'start-view-change') votes += 1;
      return from === a && to === backup && votes === 0 ? 'lose' : 'pass';
    });
    yield () => votes > 0;
    stage.judge(null);
    yield stage.after(pauseUs);
  }
  yield stage.within(0.1, 'two votes cast far apart deposed the primary', () => isPrimary(stage, a, view - 1));
  yield* settle(stage);
}
