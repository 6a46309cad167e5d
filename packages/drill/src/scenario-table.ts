import { type Inject, killAll, killBackup, killTwo, pausePrimary, pauseThenKill } from './faults.ts';
import type { Setup } from './rig/rig.ts';
import { overload, reconnectStorm } from './scenarios/clients.ts';
import { clockJump } from './scenarios/clock.ts';
import { bitRot, failedSync, slowDisk } from './scenarios/disk.ts';
import { fullDisk } from './scenarios/full-disk.ts';
import { lostQuorum } from './scenarios/lost-quorum.ts';
import { lostZone, threeZones } from './scenarios/lost-zone.ts';
import { growAndShrink, lostMachine } from './scenarios/membership.ts';
import { moveTenant } from './scenarios/move-tenant.ts';
import {
  flappingLink,
  oneWayPartition,
  partitionMinority,
  partitionPrimary,
  slowNetwork,
} from './scenarios/network.ts';
import { noisyFunctions } from './scenarios/noisy-tenant/function-noise.ts';
import { judgeDisturbance, noiseDefault, noisyTenant } from './scenarios/noisy-tenant/noisy-tenant.ts';
import { powerCut } from './scenarios/power-cut.ts';
import { oldSnapshot, steadyView } from './scenarios/old-snapshot.ts';
import { coldStart, rollingRestart, rollingUpgrade } from './scenarios/restarts.ts';
import type { RiggedInject } from './scenarios/rigged.ts';
import { webSite } from './scenarios/web-flood-site.ts';
import { webFlood } from './scenarios/web-flood.ts';

export interface Scenario {
  readonly inject: Inject;
  /** The smallest cluster that the scenario supports. */
  readonly nodesMin: 3 | 5;
  /** Whether the drill must start the nodes itself, so that the scenario cannot run on an existing cluster. */
  readonly needsOwnCluster: boolean;
  readonly setup: Setup;
  readonly about: string;
}

const signals = (inject: Inject, about: string, nodesMin: 3 | 5 = 3): Scenario => ({
  inject,
  nodesMin,
  needsOwnCluster: false,
  setup: {},
  about,
});

/** Returns the table entry of a scenario whose fault has the scenario's name as its kind. */
function rigged<Name extends string>(kind: Name, fault: RiggedInject, setup: Setup, about: string) {
  const inject: Inject = async (stage, round) => {
    const { rig } = stage;
    if (rig === undefined) throw new Error(`${kind} needs a cluster that the drill starts itself`);
    const injected = await fault({ ...stage, rig, signal: rig.halted }, round);
    const repair = () => injected.repair().then(() => rig.disconnect());
    return { ...injected, kind, repair, measuresRepair: true };
  };
  const scenario: Scenario = { inject, nodesMin: 3, needsOwnCluster: true, setup, about };
  return { [kind]: scenario } as Record<Name, Scenario>;
}

const links: Setup = { proxies: 'peers' };
const machine: Setup = { preload: true };
/** The log is trimmed soon, so that a new node has to fetch a checkpoint. */
const shortLog: Setup = { settings: { checkpointInterval: 512 } };
/**
 * Puts each node on its own volume for power cuts. Checkpoints are frequent, so that the cuts also interrupt checkpoint
 * writes and log trimming.
 */
const volumes: Setup = { hasVolumes: true, settings: { checkpointInterval: 128 } };
const large: Setup = { dataBytes: 256 * 2 ** 20 };

export const scenarios = {
  'kill-primary': signals(pauseThenKill, 'depose the primary by pausing it, then kill -9 its successor'),
  'kill-all': signals(killAll, 'kill -9 all nodes at once'),
  'kill-two': signals(killTwo, 'kill -9 the primary and the next node (needs five nodes)', 5),
  'pause-primary': signals(pausePrimary, 'pause the primary for ten seconds'),
  'kill-backup': signals(killBackup, 'kill -9 a backup'),
  ...rigged(
    'partition-primary',
    partitionPrimary,
    links,
    'cut the primary off from the other nodes, but not from clients',
  ),
  ...rigged('partition-minority', partitionMinority, links, 'cut off as many backups as the cluster can lose'),
  ...rigged('one-way-partition', oneWayPartition, links, 'let the primary send to the other nodes, but not receive'),
  ...rigged('flapping-link', flappingLink, links, 'break and restore the link between the primary and a backup'),
  ...rigged('slow-network', slowNetwork, links, 'delay all traffic between nodes by 10 to 30 ms each way'),
  ...rigged('slow-disk', slowDisk, machine, "delay each sync of the primary's disk by 500 ms"),
  ...rigged('full-disk', fullDisk, machine, "fill the primary's disk, then all disks, and recover by deleting rows"),
  ...rigged('failed-sync', failedSync, machine, "fail one sync of the primary's disk"),
  ...rigged('power-cut', powerCut, volumes, 'kill all nodes, and drop what they have not synced (needs root)'),
  ...rigged('bit-rot', bitRot, {}, "flip bits in the primary's log, checkpoint and packs"),
  ...rigged('lost-machine', lostMachine, shortLog, 'kill the primary, delete its data and recover it'),
  ...rigged('old-snapshot', oldSnapshot, steadyView, 'start a backup from an old snapshot while the primary is down'),
  ...rigged('lost-quorum', lostQuorum, {}, 'kill a majority, and restore a new cluster from the survivors'),
  ...rigged('lost-zone', lostZone, threeZones, "silence the primary's zone, with 20 to 40 ms between zones"),
  ...rigged('clock-jump', clockJump, machine, "set the primary's clock an hour ahead, then an hour back"),
  ...rigged('cold-start', coldStart, large, 'kill -9 all nodes of a large cluster, and time the first write'),
  ...rigged('rolling-restart', rollingRestart, {}, 'restart one node at a time'),
  ...rigged(
    'rolling-upgrade',
    rollingUpgrade,
    { startsOlder: true },
    'upgrade one node at a time from the build in --from',
  ),
  ...rigged('grow-and-shrink', growAndShrink, shortLog, 'add nodes, then remove as many, including the primary'),
  ...rigged(
    'move-tenant',
    moveTenant,
    { hasPartner: true },
    'kill the command and both primaries while a tenant moves',
  ),
  ...rigged('reconnect-storm', reconnectStorm, { proxies: 'clients' }, 'close the connections of 200 clients at once'),
  ...rigged('overload', overload, machine, 'send the primary more requests than it can queue'),
  ...rigged(
    'noisy-tenant',
    (stage, round) => noisyTenant({ scale: stage.noise ?? noiseDefault, judge: judgeDisturbance })(stage, round),
    { functions: noisyFunctions },
    "flood the cluster from one tenant, and measure another's delays",
  ),
  ...rigged('web-flood', webFlood, webSite, 'flood the routes as visitors, through a deploy and a rolling restart'),
} as const satisfies Record<string, Scenario>;

export type ScenarioName = keyof typeof scenarios;

export type FaultKind = ScenarioName;

export const isScenario = (name: string): name is ScenarioName => Object.hasOwn(scenarios, name);
