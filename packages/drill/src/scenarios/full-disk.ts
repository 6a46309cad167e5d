import { type Database, KimberliteError, type Table } from '@kimberlite/client';
import { answering, answerMsMax, awaitSign, demand, viewChanges } from '../evidence.ts';
import { sleepUntil } from '../faults.ts';
import { caughtUp, type RiggedInject, type RiggedStage, scratchTable } from './rigged.ts';

// First another program fills the primary's disk. Then the cluster's own data fills all disks, and deleting rows frees
// them.

const ballast = 'x'.repeat(250_000);
/** How many large writes to send between two checks of whether the node reports a full disk. */
const ballastWrites = 4;

/**
 * The rows that fill the disks have a tenant of their own, because the load's watchers follow every change in the
 * load's tenant.
 */
const tenantId = 1_000_001;
/**
 * Each volume is this much larger than the fullest data directory. The inserted rows then take much more space than the
 * node keeps in reserve.
 */
const addedBytes = 640 * 2 ** 20;
/**
 * Rows cycle through `all` values of the `kind` column, and the rows of `deleted` of these values are deleted later.
 * The deletions are thus scattered over nearly every leaf of the table's tree.
 */
const kinds = { all: 4, deleted: 2 } as const;
const rowsPerInsert = 400;
const text = 'x'.repeat(2_000);
/**
 * The disks count as full after this many refusals in a row. A first refusal can end by itself, when a checkpoint has
 * freed the log.
 */
const refusalsInARow = 8;
const patient = { timeoutMs: answerMsMax } as const;

const isDiskFull = (error: unknown): boolean => error instanceof KimberliteError && error.code === 'DiskFull';

/** Whether the write took effect. False if it was refused for lack of space. */
const unlessFull = (write: Promise<unknown>): Promise<boolean> =>
  write.then(
    () => true,
    (error: unknown) => (isDiskFull(error) ? false : Promise.reject(error)),
  );

/**
 * Fills the primary's disk, and returns a description of the effect. Log files are preallocated, so it sends large
 * writes until the node needs more space.
 */
async function fillPrimary(stage: RiggedStage, primary: number): Promise<string> {
  const { cluster, machines } = stage.rig;
  const refused = machines.meter(primary, 'no-space');
  machines.set(primary, { capacityBytes: 0 });
  const table = await scratchTable(stage);
  const write = () => table.upsert({ id: 0, text: ballast });
  await awaitSign(stage, `node ${primary} to report a full disk`, async () => {
    // Ignore failed writes, because the node refuses them once its disk is full.
    await Promise.allSettled(Array.from({ length: ballastWrites }, write));
    return (await cluster.status(primary))?.diskRoom === 'none' || undefined;
  });
  machines.set(primary, {});
  await caughtUp(stage, primary);
  demand(refused() > 0, `node ${primary} did not run out of space`);
  return `node ${primary} found no space ${refused()} times, reported a full disk and caught up`;
}

async function createEvents(db: Database): Promise<Table> {
  await db.createTenant({ tenantId, name: 'full disk' });
  await db.exec({ type: 'SetRetention', tenantId, retainBytes: 0 });
  const tenant = db.tenant(tenantId);
  await tenant.createTable('events', { columns: { id: 'int', kind: 'int', text: 'text' }, primaryKey: ['id'] });
  await tenant.createIndex('events', 'by_kind', { columns: ['kind'] });
  return tenant.table('events');
}

/** Inserts rows until they stay refused, and returns their number. */
async function fillAll(stage: RiggedStage, events: Table): Promise<number> {
  const rowAt = (id: number) => ({ id, kind: id % kinds.all, text });
  let rows = 0;
  for (let refusals = 0; refusals < refusalsInARow;) {
    const batch = Array.from({ length: rowsPerInsert }, (_, i) => rowAt(rows + i));
    const isInserted = await unlessFull(events.insertMany(batch, patient));
    rows += isInserted ? rowsPerInsert : 0;
    refusals = isInserted ? 0 : refusals + 1;
    demand(rows * text.length < 2 * addedBytes, `${rows} rows did not fill the disks`);
    if (!isInserted) await sleepUntil(stage, performance.now() + 500);
  }
  return rows;
}

async function deleteScattered(events: Table): Promise<number> {
  let deleted = 0;
  for (let kind = 0; kind < kinds.deleted; kind++) {
    for (let more = true; more;) {
      const result = await events.deleteWhere({ kind }, patient);
      deleted += result.count;
      more = result.more;
    }
  }
  return deleted;
}

export const fullDisk: RiggedInject = async (stage) => {
  const { cluster, machines } = stage.rig;
  const before = await answering(stage);
  const replicas = cluster.members.map(({ replica }) => replica);
  const pids = replicas.map((replica) => cluster.pid(replica)).join();
  const at = performance.now();
  const ofPrimary = await fillPrimary(stage, await cluster.primary());
  const db = await stage.rig.connect();
  const events = await createEvents(db);
  const capacityBytes = addedBytes + Math.max(...(await answering(stage)).map((row) => row.diskUsedBytes ?? 0));
  for (const replica of replicas) machines.set(replica, { capacityBytes });
  const rows = await fillAll(stage, events);
  // Free the space here and not in the repair. The round waits for the load's writes before it repairs, and full disks
  // refuse those.
  const deleted = await deleteScattered(events);
  const grows = async () => (await unlessFull(events.upsert({ id: -1, kind: -1, text }, patient))) || undefined;
  await awaitSign(stage, 'inserts to resume after the deletes', grows);
  const repair = async (): Promise<void> => {
    for (const replica of replicas) await caughtUp(stage, replica);
    await db.exec({ type: 'DeleteTenant', tenantId }, patient);
    for (const replica of replicas) machines.set(replica, {});
  };
  const evidence = async (): Promise<string> => {
    demand(deleted * kinds.all === rows * kinds.deleted, `${deleted} of ${rows} rows were deleted`);
    demand(replicas.map((replica) => cluster.pid(replica)).join() === pids, 'a node with a full disk has exited');
    const ofAll = `all disks were full at ${rows} rows, and inserts resumed after ${deleted} scattered ones were deleted`;
    return `${ofPrimary}; ${ofAll}; no node restarted; ${await viewChanges(stage, before)}`;
  };
  return { replicas, at, repair, evidence };
};
