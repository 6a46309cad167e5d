import { type Database, KimberliteError, type Table } from '@kimberlite/client';
import { waitFor } from '@kimberlite/tooling';
import { answerMsMax } from '../evidence.ts';
import type { Injected, FaultRound, Stage } from '../faults.ts';
import type { Rig } from '../rig/rig.ts';

// Helpers for the scenarios that need a `Rig`: a cluster whose network, disks and clocks the drill controls.

export interface RiggedStage extends Stage {
  readonly rig: Rig;
}

export type RiggedInject = (
  stage: RiggedStage,
  round: FaultRound,
) => Promise<Omit<Injected, 'kind' | 'measuresRepair'>>;

/** The `client` of calls that a scenario adds to the history. Probes are -1. */
export const extraClient = -2;

/** Inserts a row into the load's table and history, so that the verdict covers it. True if it was acknowledged. */
export async function insertRecorded({ rig, load, tenantId }: RiggedStage, db: Database): Promise<boolean> {
  const id = rig.nextRowId();
  const call = {
    client: extraClient,
    kind: 'insert',
    key: String(id),
    value: id,
    invokedAt: performance.now(),
  } as const;
  try {
    const { position } = await db.tenant(tenantId).table('rows').insert({ id, value: id });
    load.history.push({ returnedAt: performance.now(), outcome: 'ok', position, ...call });
    return true;
  } catch (error) {
    if (!(error instanceof KimberliteError)) throw error;
    const { outcome, code, message } = error;
    const failedAt = performance.now();
    const returnedAt = outcome === 'not-applied' ? failedAt : Number.POSITIVE_INFINITY;
    load.history.push({ returnedAt, failedAt, outcome, code, error: message, ...call });
    return false;
  }
}

/** Connects a client, and returns a table for writes that the verdict does not cover. */
export async function scratchTable({ rig, tenantId }: RiggedStage): Promise<Table> {
  const tenant = (await rig.connect()).tenant(tenantId);
  await tenant.createTable('scratch', { columns: { id: 'int', text: 'text' }, primaryKey: ['id'] }).catch((error) => {
    if (!(error instanceof KimberliteError && error.code === 'TableAlreadyExists')) throw error;
  });
  return tenant.table('scratch');
}

/**
 * Repeats `action` in the background. Returns a function that stops it after at least `timesMin` runs, and resolves
 * with their number.
 */
export function repeat(rig: Rig, timesMin: number, action: (time: number) => Promise<void>): () => Promise<number> {
  let isWanted = true;
  const loop = async (): Promise<number> => {
    let times = 0;
    while (!rig.halted.aborted && (isWanted || times < timesMin)) await action(times++);
    return times;
  };
  const done = loop();
  // Avoid an unhandled rejection. The returned function reports a failure, but a failed round never calls it.
  done.catch(() => {});
  return () => {
    isWanted = false;
    return done;
  };
}

/** Waits until the node is normal and has applied everything that was committed at the time of the call. */
export async function caughtUp(stage: RiggedStage, replica: number): Promise<number> {
  const { cluster } = stage.rig;
  const commit = Math.max(...(await cluster.statuses()).map((row) => row?.commit ?? 0));
  const look = async (): Promise<number | undefined> => {
    if (cluster.pid(replica) === undefined) throw new Error(`node ${replica} exited:\n${cluster.logTail(replica, 5)}`);
    const row = await cluster.status(replica);
    return row?.status === 'normal' && row.stateHashOp >= commit ? row.stateHashOp : undefined;
  };
  return waitFor(`node ${replica} to catch up`, look, { timeoutMs: answerMsMax, everyMs: 50, ...stage });
}
