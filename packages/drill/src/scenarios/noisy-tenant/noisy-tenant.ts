import { answering, highestView, newestVersionInForce } from '../../evidence.ts';
import { sleepUntil } from '../../faults.ts';
import type { RiggedInject, RiggedStage } from '../rigged.ts';
import { type Delays, Neighbour } from './neighbour.ts';
import { Noise } from './noise.ts';

/** What the quiet tenant measured while the noisy tenant was loading the cluster. */
export interface Disturbance {
  readonly delays: Delays;
  /** What one bulk write took on this host, before the noise. */
  readonly bulkWriteMs: number;
  readonly isLockLost: boolean;
  readonly viewChanges: number;
}

export interface NoisyTenantOptions {
  /** The noise, as a multiple of an ordinary busy tenant. */
  readonly scale: number;
  /** Returns the problems that fail the drill. */
  readonly judge: (seen: Disturbance) => readonly string[];
}

export const noiseDefault = 10;

const delayMsMax = 500;
/**
 * The allowed delay, as a multiple of one bulk write's time. A timer takes a commit and a delivery. Each can wait for a
 * bulk write, which takes twice as long on busy cores.
 */
const bulkWritesMax = 4;

/**
 * The longest delay that the quiet tenant may see. It is `delayMsMax`, or more on a host whose bulk writes are slow.
 */
const delayLimitMs = (bulkWriteMs: number): number => Math.max(delayMsMax, Math.ceil(bulkWritesMax * bulkWriteMs));

export const judgeDisturbance = ({ delays, bulkWriteMs, isLockLost, viewChanges }: Disturbance): readonly string[] => [
  ...Object.entries(delays)
    .filter(([, ms]) => ms >= delayLimitMs(bulkWriteMs))
    .map(
      ([kind, ms]) =>
        `a ${kind} of the quiet tenant was ${Math.ceil(ms)} ms late (limit ${delayLimitMs(bulkWriteMs)} ms)`,
    ),
  ...(isLockLost ? ['the quiet tenant lost a lock that it was renewing'] : []),
  ...(viewChanges > 0 ? [`the view changed ${viewChanges} time(s)`] : []),
];

async function createTenant({ rig }: RiggedStage, tenantId: number, name: string) {
  const db = await rig.connect();
  await db.createTenant({ tenantId, name });
  return { tenant: db.tenant(tenantId), remove: () => db.deleteTenant(tenantId) };
}

/**
 * Runs the noisy tenant's load once without measuring. A new process runs each kind of work several times slower until
 * it has compiled the code, which is not the noisy tenant's doing.
 */
async function warmUp(stage: RiggedStage, scale: number): Promise<void> {
  const { tenant, remove } = await createTenant(stage, stage.tenantId + 1, 'usual');
  const noise = new Noise(stage, tenant, scale);
  await noise.prepare();
  const stop = await noise.start();
  await noise.drained();
  await stop();
  await noise.finish();
  await remove();
}

/**
 * One tenant floods the cluster with timers, expiries, bulk writes, subscriptions and function calls. Another must
 * hardly notice.
 */
export const noisyTenant =
  ({ scale, judge }: NoisyTenantOptions): RiggedInject =>
  async (stage) => {
    // Wait for the protocol upgrade, because a new cluster starts in the oldest version, which has no timers.
    await newestVersionInForce(stage);
    await warmUp(stage, scale / 10);
    const noisy = await createTenant(stage, stage.tenantId + 1, 'noisy');
    const quiet = await createTenant(stage, stage.tenantId + 2, 'quiet');
    const noise = new Noise(stage, noisy.tenant, scale);
    const neighbour = new Neighbour(stage.rig, quiet.tenant);
    const { dueMs, bulkWriteMs } = await noise.prepare();
    const before = await answering(stage);
    const stopNeighbour = await neighbour.start();
    await sleepUntil(stage, performance.now() + dueMs - Date.now());
    const at = performance.now();
    const stopNoise = await noise.start();
    let found = '';
    const repair = async (): Promise<void> => {
      await noise.drained();
      await stopNoise();
      const isLockLost = await stopNeighbour();
      const { delays } = neighbour;
      const viewChanges = highestView(await answering(stage)) - highestView(before);
      const worst = Object.entries(delays).map(([kind, ms]) => `${kind} ${Math.ceil(ms)} ms`);
      const problems = [...judge({ delays, bulkWriteMs, isLockLost, viewChanges })];
      const beside = await noise.finish().catch((error: Error) => {
        problems.push(error.message);
        return 'the noise';
      });
      const limit = `limit ${delayLimitMs(bulkWriteMs)} ms, as one bulk write takes ${Math.ceil(bulkWriteMs)} ms`;
      found = `beside ${beside}, the quiet tenant's longest delays: ${worst.join(', ')} (${limit}); view changes: ${viewChanges}`;
      if (problems.length > 0) throw new Error([...problems, found].join('; '));
      await Promise.all([noisy.remove(), quiet.remove()]);
    };
    return { replicas: [await stage.cluster.primary()], at, repair, evidence: async () => found };
  };
