import { mkdtemp, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { answering, demand } from '../evidence.ts';
import { acknowledgedMore, successors } from '../faults.ts';
import { readVersions, type Recorded } from '../load.ts';
import { type RestoreOutput, withRestoredCluster } from '../rig/restored-cluster.ts';
import { type FinalState, judge } from '../verdict.ts';
import type { RiggedInject, RiggedStage } from './rigged.ts';

// The runbook's recovery from a lost quorum. Clients of the load cannot join a restored cluster, so the drill checks
// that cluster with a client of its own, discards it, and restarts the original nodes for the next round.

interface Rehearsal extends RestoreOutput {
  readonly state: FinalState;
  /** The position of the restored cluster's first write, and when it was acknowledged. */
  readonly firstWrite: { readonly position: number; readonly at: number };
}

async function rehearse({ rig, tenantId }: RiggedStage, sources: readonly string[]): Promise<Rehearsal> {
  const out = await mkdtemp(join(dirname(sources[0] ?? ''), 'restored-'));
  const rehearsal = await withRestoredCluster(rig, { sources, out }, async (db, restored) => {
    const tenant = db.tenant(tenantId);
    const { position } = await tenant.createTable('restored', { columns: { id: 'int' }, primaryKey: ['id'] });
    const firstWrite = { position, at: performance.now() };
    const state = { rows: await readVersions(tenant, 'rows'), registers: await readVersions(tenant, 'registers') };
    return { state, firstWrite, ...restored };
  });
  await rm(out, { recursive: true });
  return rehearsal;
}

/**
 * The writes as the restored cluster must show them: present up to the position that `restore` reported, and absent
 * after it. One that was in flight at the fault may be either.
 */
export function writesAsRestored(history: readonly Recorded[], endedAt: number, position: number): Recorded[] {
  const writes = history.filter(({ kind, invokedAt }) => kind !== 'read' && invokedAt < endedAt);
  return writes.map((call) => {
    const { position: own, ...rest } = call;
    if (call.returnedAt > endedAt) return { ...rest, outcome: 'unknown', returnedAt: Number.POSITIVE_INFINITY };
    return own !== undefined && own > position ? { ...rest, outcome: 'not-applied', error: 'reported as lost' } : call;
  });
}

export const lostQuorum: RiggedInject = async (stage) => {
  const { load } = stage;
  const { cluster } = stage.rig;
  const primary = await cluster.primary();
  const backups = successors(stage, primary);
  const survivors = backups.splice(0, backups.length >> 1);
  const latest = survivors.at(-1) ?? primary;
  const held = (await answering(stage)).find(({ replica }) => replica === latest)?.stateHashOp ?? 0;
  // If there are two survivors, stop one early. It falls behind, so that `restore` has to choose between them.
  for (const replica of survivors.slice(0, -1)) await cluster.signal(replica, 'SIGKILL');
  await acknowledgedMore(stage, 100);
  const replicas = [primary, ...backups];
  const at = performance.now();
  await Promise.all(replicas.map((replica) => cluster.signal(replica, 'SIGKILL')));
  await cluster.signal(latest, 'SIGTERM');
  const sources = survivors.map((replica) => cluster.member(replica).dataDir);
  const { source, op, position, state, firstWrite } = await rehearse(stage, sources);
  const endedAt = performance.now();
  cluster.startAll();
  const evidence = async (): Promise<string> => {
    await load.stop();
    const history = writesAsRestored(load.history, endedAt, position);
    const { problems } = judge({ history, final: state, hashes: [], troubles: [] });
    const old = load.history.filter((call) => call.returnedAt < endedAt).map((call) => call.position ?? 0);
    const wrong = [
      ...problems,
      ...(source === sources.at(-1) && op >= held
        ? []
        : [`it has op ${op} from ${source}, not node ${latest}'s latest`]),
      ...(old.every((each) => each < firstWrite.position) ? [] : [`it reused position ${firstWrite.position}`]),
    ];
    if (wrong.length > 0) throw new Error(`the restored cluster is wrong: ${wrong.join('; ')}`);
    demand(state.rows.size > 0, 'the restored cluster has no rows');
    const lost = old.filter((each) => each > position).length;
    return [
      `restored node ${latest}, the most advanced of ${survivors.length} survivor(s), to position ${position}`,
      `the new cluster had every write up to it, and lacked ${lost} acknowledged after it`,
      `it took its first write ${((firstWrite.at - at) / 1000).toFixed(1)} s after the fault`,
    ].join('; ');
  };
  return { replicas, at, repair: async () => {}, evidence };
};
