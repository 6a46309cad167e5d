import { answering, awaitSign, viewChanges } from '../evidence.ts';
import { acknowledgedMore } from '../faults.ts';
import type { NodeStatus } from '../node-status.ts';
import { type RiggedInject, type RiggedStage, scratchTable } from './rigged.ts';

const jumpMs = 3_600_000;
/** How far a timestamp may be from the drill's own clock. Far below the jump. */
const toleranceMs = 60_000;

const warns = (row: NodeStatus | undefined, code: string): boolean =>
  row?.warnings?.some((warning) => warning.code === code) ?? false;

/** Sets the node's clock wrong, and waits for its warning. Returns the function that corrects the clock. */
async function shiftClock(stage: RiggedStage, replica: number, clockShiftMs: number, code: string) {
  const { cluster, machines } = stage.rig;
  machines.set(replica, { clockShiftMs });
  await awaitSign(stage, `the warning ${code} of node ${replica}`, async () => {
    return warns(await cluster.status(replica), code) || undefined;
  });
  return async (): Promise<void> => {
    await checkLogTime(stage);
    machines.set(replica, {});
    await awaitSign(stage, `node ${replica} to agree with the other clocks again`, async () => {
      const row = await cluster.status(replica);
      return (typeof row?.clockOffsetUs === 'number' && !warns(row, code)) || undefined;
    });
  };
}

/**
 * Fails the drill if a new write's timestamp is far from the real time. One node's wrong clock must not move the log's
 * timestamps, because leases would end early.
 */
async function checkLogTime(stage: RiggedStage): Promise<void> {
  const { timestamp } = await (await scratchTable(stage)).upsert({ id: 0, text: '' });
  const offMs = Math.round(timestamp / 1000 - Date.now());
  if (Math.abs(offMs) > toleranceMs) throw new Error(`one node's clock moved log time by ${offMs} ms`);
}

/** The primary's clock jumps forward. Once it is corrected, the primary's clock jumps back. */
export const clockJump: RiggedInject = async (stage) => {
  const { cluster } = stage.rig;
  const before = await answering(stage);
  const first = await cluster.primary();
  const at = performance.now();
  const correct = await shiftClock(stage, first, jumpMs, 'clock-jump');
  await acknowledgedMore(stage, 100);
  await correct();
  const second = await cluster.primary();
  const repair = await shiftClock(stage, second, -jumpMs, 'log-time-ahead');
  const evidence = async (): Promise<string> => {
    const warnings = `node ${first} warned of a clock that was ahead, then node ${second} of one that was behind`;
    return `${warnings}; log time followed neither; ${await viewChanges(stage, before)}`;
  };
  return { replicas: [...new Set([first, second])], at, repair, evidence };
};
