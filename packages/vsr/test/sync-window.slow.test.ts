import { expect, test } from 'vitest';
import { PagedCluster } from './paged-cluster.ts';
import { pagedMachine } from './paged-machine.ts';

const keys = 6_000;

/** The second request adds the keys. */
function apply(state, request) {
  const added = state.position === 1 ? Array.from({ length: keys }, (_, key) => [`${key}`, { place: `${key}=1` }]) : [];
  return pagedMachine.apply({ ...state, cells: new Map([...state.cells, ...added]) }, request);
}

/** Syncs a backup over a link that carries one answer at a time. */
function sync({ roundTripMs, msPerAnswer, nearRoundTripMs = roundTripMs, busyMs = (_answer) => 0 }) {
  const cluster = new PagedCluster({ interval: 8, machine: () => ({ apply }) });
  const { backup } = cluster;
  cluster.isolate(backup);
  for (let op = 0; op < 99; op++) cluster.send(`a=${op}`);
  const seen = { answers: 0, segments: 0, delayMsMax: 0 };
  let freeAtMs = 0;
  let near;
  cluster.drops = (message) => {
    if (message.type !== 'segments') return false;
    freeAtMs = Math.max(freeAtMs, cluster.nowMs) + msPerAnswer;
    near ??= message.from;
    const linkMs = freeAtMs - cluster.nowMs + (message.from === near ? nearRoundTripMs : roundTripMs);
    const delayMs = linkMs + busyMs(seen.answers);
    seen.answers += 1;
    seen.segments += message.segments.length;
    seen.delayMsMax = Math.max(seen.delayMsMax, delayMs);
    cluster.after(delayMs, () => backup.post({ type: 'message', message }));
    return true;
  };
  const beganMs = cluster.nowMs;
  while (!backup.marks.includes('checkpoint-installed') && cluster.nowMs < beganMs + 60_000) cluster.run(10);
  expect(backup.fetched.length).toBeGreaterThan(keys);
  return { tookMs: cluster.nowMs - beganMs, repeated: seen.segments - backup.fetched.length, ...seen };
}

test('state sync fills a fast link with long round trips, and a nearer peer only helps', () => {
  const far = { roundTripMs: 150, msPerAnswer: 1 };
  const { answers, tookMs } = sync(far);
  expect(answers / (tookMs / 150)).toBeGreaterThan(8);
  expect(sync({ ...far, nearRoundTripMs: 30 }).tookMs).toBeLessThan(tookMs);
});

test('state sync fills a fast link although busy peers delay most answers', () => {
  const busyMs = (answer) => (answer % 5 < 2 ? 0 : 150);
  const { answers, tookMs } = sync({ roundTripMs: 40, msPerAnswer: 1, busyMs });
  const meanMs = 40 + (150 * 3) / 5;
  expect(answers / (tookMs / meanMs)).toBeGreaterThan(6);
});

test('state sync builds no long queue on a slow link, and fetches nothing twice', () => {
  const { delayMsMax, repeated } = sync({ roundTripMs: 2, msPerAnswer: 40 });
  expect(delayMsMax).toBeLessThan(250);
  expect(repeated).toBe(0);
});
