import { answering, awaitSign, demand, highestView, latenciesMs } from '../evidence.ts';
import { sleepUntil } from '../faults.ts';
import type { Span } from '../load.ts';
import type { Setup } from '../rig/rig.ts';
import { caughtUp, type RiggedInject, type RiggedStage } from './rigged.ts';

// Three zones that are 20 to 40 ms apart, of which the primary's goes silent. Clients reach every node without delay.

const zones = ['a', 'b', 'c'] as const;
const [preferred] = zones;
/** Five nodes are split two, two and one. */
const zoneOf = (replica: number): string => zones[replica % zones.length] ?? preferred;

export const threeZones: Setup = {
  proxies: 'peers',
  nodeSettings: (replica) => ({ zone: zoneOf(replica), primaryZones: zones }),
};

const oneWayMsMin = 10;
const oneWayMsMax = 20;
/** How long latencies are sampled while all zones are up, and again while one is lost. */
const sampleMs = 2000;

const primaryIn = (stage: RiggedStage, isWanted: (zone: string) => boolean, sign: string): Promise<number> =>
  awaitSign(stage, sign, async () => {
    const primary = await stage.cluster.primary();
    return isWanted(zoneOf(primary)) ? primary : undefined;
  });

async function sample(stage: RiggedStage): Promise<Span> {
  const from = performance.now();
  await sleepUntil(stage, from + sampleMs);
  await awaitSign(stage, 'a write between zones', async () => stage.load.writtenSince(from) > 0 || undefined);
  return { from, to: performance.now() };
}

function describeLatencies({ load }: RiggedStage, span: Span): string {
  const writes = latenciesMs(load.history, 'write', span);
  demand(writes.p50 >= 2 * oneWayMsMin, 'writes took less than a round trip between zones');
  const text = ({ p50, p99 }: typeof writes): string => `${p50.toFixed(0)} ms (p99 ${p99.toFixed(0)})`;
  return `writes took ${text(writes)} and reads ${text(latenciesMs(load.history, 'read', span))}`;
}

export const lostZone: RiggedInject = async (stage) => {
  const { cluster, network } = stage.rig;
  const all = cluster.members.map(({ replica }) => replica);
  for (const from of all) {
    const distant = all.filter((to) => zoneOf(to) !== zoneOf(from));
    for (const path of network.between([from], distant)) {
      path.delay(() => oneWayMsMin + Math.random() * (oneWayMsMax - oneWayMsMin));
    }
  }
  await primaryIn(stage, (zone) => zone === preferred, `a primary in zone ${preferred}`);
  const healthy = await sample(stage);
  const before = await answering(stage);
  const replicas = all.filter((replica) => zoneOf(replica) === preferred);
  const at = performance.now();
  // A lost zone closes no connection, so its processes are paused instead of killed.
  for (const replica of replicas) await cluster.signal(replica, 'SIGSTOP');
  const interim = await primaryIn(stage, (zone) => zone !== preferred, 'a primary in another zone');
  const degraded = await sample(stage);
  let returnMs = 0;
  const repair = async (): Promise<void> => {
    for (const replica of replicas) await cluster.signal(replica, 'SIGKILL');
    const restartedAt = performance.now();
    await cluster.restart(replicas);
    for (const replica of replicas) await caughtUp(stage, replica);
    await primaryIn(stage, (zone) => zone === preferred, `the primary to return to zone ${preferred}`);
    returnMs = performance.now() - restartedAt;
  };
  const evidence = async (): Promise<string> =>
    [
      `with all zones, ${describeLatencies(stage, healthy)}`,
      `without zone ${preferred}, zone ${zoneOf(interim)} took over and ${describeLatencies(stage, degraded)}`,
      `the primary returned ${(returnMs / 1000).toFixed(1)} s after the restart`,
      `view changes: ${highestView(await answering(stage)) - highestView(before)}`,
    ].join('; ');
  return { replicas, at, repair, evidence };
};
