import { op as toOp, replicaId, view as toView } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { replicaOfThree } from './replica-of-three.ts';

/** The gap that a backup remembers after a stall of 300 ms and then 200 ms of heartbeats, in milliseconds. */
function rememberedGapMs(versionInForce: number, intervalMs: number): number {
  const node = replicaOfThree({ self: 0, durable: { view: 1 } });
  node.start();
  node.replica.versions.inForce = versionInForce;
  const fields = { from: replicaId(1), view: toView(1), commit: toOp(0), round: 0, report: null, stable: null };
  for (const [i, gapMs] of [0, 300, ...Array(200 / intervalMs).fill(intervalMs)].entries()) {
    node.later(gapMs);
    node.hear({ type: 'heartbeat', number: i + 1, trimmed: toOp(0), ...fields });
  }
  return Math.round(node.replica.detector.heartbeatGapUs / 1000);
}

test('extra heartbeats for reads and watchers do not make a backup forget a stall sooner', () => {
  expect([rememberedGapMs(2, 40), rememberedGapMs(2, 1)]).toEqual([194, 182]);
});

test('under protocol version 1, every heartbeat counts alike', () => {
  expect([rememberedGapMs(1, 40), rememberedGapMs(1, 1)]).toEqual([194, 1]);
});
