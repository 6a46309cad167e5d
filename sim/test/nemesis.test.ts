import { beforeAll, describe, expect, test } from 'vitest';
import { createCheckers } from '../src/checkers/index.ts';
import { Cluster } from '../src/environment/cluster.ts';
import { Flips } from '../src/nemesis/memory-flips.ts';
import { formatAll, simCluster } from '../src/environment/format-machines.ts';
import { FrameArchive } from '../src/environment/frame-archive.ts';
import { describeAction, type FaultAction } from '../src/nemesis/action.ts';
import { applyAction } from '../src/nemesis/apply.ts';
import { DamageBudget } from '../src/nemesis/damage-budget.ts';
import { DiskTraps } from '../src/nemesis/disk-traps.ts';
import { planRun } from '../src/plan.ts';
import { withStorage } from '../src/storage-plan.ts';
import { drawDamage } from '../src/nemesis/draw-disk.ts';
import { type FaultKind, faultKinds, faultTraits } from '../src/nemesis/kinds.ts';
import type { FaultWorld } from '../src/nemesis/world.ts';
import { PlainClient } from '../src/clients/plain-client.ts';
import { runSeed } from '../src/run.ts';
import { Scheduler } from '../src/environment/scheduler.ts';
import { Workload } from '../src/workloads/workload.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';

/** A healthy cluster with some ops in its log. */
function grownCluster(
  nodes: number,
  checkpointInterval = 16_384,
): { readonly cluster: Cluster; readonly workload: Workload } {
  const cluster = new Cluster({
    seed: 5,
    nodes,
    checkpointInterval,
    options: {},
    createCheckers,
    hasher: platformHasher,
  });
  const { scheduler, links, codec, hasher } = cluster;
  const shared = { scheduler, links, codec, hasher, cluster: simCluster, nodes, giveUpUs: 5_000_000 };
  const workload = new Workload({
    scheduler,
    clients: [0, 1].map((index) => new PlainClient({ ...shared, index })),
    options: { keys: 4, window: 1, thinkUs: 10_000, plenty: 1_000_000, readRate: 0, sharedRate: 0 },
    returned: () => {},
    fail: (kind, message) => cluster.fail(kind, message),
  });
  formatAll(cluster, () => cluster.machines.forEach((_, index) => cluster.boot(index)));
  workload.start();
  scheduler.runUntil(1_500_000);
  workload.running = false;
  scheduler.runUntil(2_500_000);
  expect(cluster.failure).toBeNull();
  expect(cluster.progress.counts.commits).toBeGreaterThan(30);
  return { cluster, workload };
}

function worldOf(cluster: Cluster, workload: Workload, weak: readonly number[]) {
  const budget = new DamageBudget(cluster, weak);
  const traps = cluster.machines.map(({ storage }) => new DiskTraps(storage));
  const struck: FaultKind[] = [];
  const world: FaultWorld = {
    cluster,
    workload,
    budget,
    traps: (replica) => traps[replica] ?? null,
    excuses: () => new Set(),
    later: (us, then) => void cluster.scheduler.after(us, then),
    isLeftBroken: () => false,
    struck: (kind) => void struck.push(kind),
  };
  return { world, budget, struck };
}

describe('the damage budget', () => {
  const weak = 2;
  const op = 20;
  let cluster: Cluster;
  let budget: DamageBudget;
  const prepareAt = (replica: number) => {
    const header = budget.inspect(replica, op)?.header;
    if (header?.state !== 'header') throw new Error('the op is there');
    const file = `segment-0000000${header.place.segment}.wal`;
    return { replica, op, file, offset: header.place.offset + 100 };
  };
  const headerAt = (replica: number) => {
    const found = budget.inspect(replica, op);
    if (found === null) throw new Error('the op is there');
    return { replica, op, file: found.file, offset: found.offset + 80 };
  };

  beforeAll(() => {
    ({ cluster } = grownCluster(3));
    budget = new DamageBudget(cluster, [weak]);
  });

  test('a prepare may be corrupted only at a weak replica, or while another non-weak replica has it intact', () => {
    expect([0, 1, weak].map((replica) => budget.allows(prepareAt(replica)))).toEqual([true, true, true]);
    const { file, offset } = prepareAt(0);
    cluster.machines[0]?.storage.flipBit(file, offset, 3);
    expect([0, 1, weak].map((replica) => budget.allows(prepareAt(replica)))).toEqual([true, false, true]);
    cluster.machines[0]?.storage.flipBit(file, offset, 3);
    expect(budget.allows(prepareAt(1))).toBe(true);
  });

  test('a copy that a crash could still take away does not count', () => {
    const { file, offset } = prepareAt(0);
    const storage = cluster.machines[0]?.storage;
    const bytes = storage?.bytesAt(file, offset, 1) ?? new Uint8Array(0);
    // Reads see the intact bytes again, but a crash could still bring back the unsynced damaged version.
    for (const written of [bytes.map((byte) => byte ^ 1), bytes]) {
      storage?.write(file, offset, written, () => {});
      cluster.scheduler.runUntil(cluster.scheduler.nowUs + 1_000);
    }
    expect(budget.allows(prepareAt(1))).toBe(false);
    storage?.sync(file, () => {});
    cluster.scheduler.runUntil(cluster.scheduler.nowUs + 10_000);
    expect(budget.allows(prepareAt(1))).toBe(true);
  });

  test('header records may be damaged only at the weak replica, and only for an op that exists', () => {
    expect([0, 1, weak].map((replica) => budget.allows(headerAt(replica)))).toEqual([false, false, true]);
    expect(budget.allows({ ...prepareAt(0), op: op + 1 })).toBe(false);
    expect(budget.allows({ ...prepareAt(0), replica: 7 })).toBe(false);
  });

  test('an op whose segment is removed cannot be damaged, even if its header record remains', () => {
    const { cluster: trimmed, workload } = grownCluster(1);
    const { world } = worldOf(trimmed, workload, [0]);
    const lost = { kind: 'lost-write', atUs: 0, replica: 0, target: 'segment', op } as const;
    const file = world.budget.recordOf(0, op)?.file ?? '';
    trimmed.machines[0]?.storage.remove(file, () => {});
    trimmed.scheduler.runUntil(trimmed.scheduler.nowUs + 1_000);
    expect(world.budget.inspect(0, op)?.header.state).toBe('header');
    expect(world.budget.recordOf(0, op)).toBeNull();
    expect(applyAction(world, lost)).toBe('nothing');
  });

  test('no damage is drawn for a checkpoint that a crash left empty', () => {
    const { cluster: young } = grownCluster(1);
    young.machines[0]?.storage.create('checkpoint-0000000000000012.ckp', 0, () => {});
    young.scheduler.runUntil(young.scheduler.nowUs + 1_000);
    const draw = {
      cluster: young,
      budget: new DamageBudget(young, [0]),
      random: young.scheduler.random('damage'),
      atUs: 0,
    };
    expect(drawDamage(draw, 'rot-checkpoint')).toBeNull();
  });

  test('only one copy of a superblock may be damaged at a time', () => {
    const at = (copy: number) => ({ replica: 1, file: 'superblock', offset: copy * 16_384 + 40 });
    expect(budget.allows(at(0))).toBe(true);
    cluster.machines[1]?.storage.flipBit('superblock', at(0).offset, 1);
    expect(budget.allows(at(3))).toBe(false);
    budget.exceeded = true;
    expect(budget.allows(at(3))).toBe(true);
    budget.exceeded = false;
  });
});

/** One action of each kind, for a cluster of three. */
const samples: { readonly [Kind in FaultKind]: FaultAction & { readonly kind: Kind } } = {
  loss: { kind: 'loss', atUs: 0, rate: 0.1 },
  duplication: { kind: 'duplication', atUs: 0, rate: 0.1 },
  reordering: { kind: 'reordering', atUs: 0 },
  replay: { kind: 'replay', atUs: 0, rate: 0.1 },
  'slow-network': { kind: 'slow-network', atUs: 0, latencyMinUs: 500, latencyMeanUs: 2000 },
  'narrow-network': { kind: 'narrow-network', atUs: 0, bytesPerSecond: 1_000_000 },
  partition: { kind: 'partition', atUs: 0, links: [[0, 1]], forUs: 1000 },
  isolate: { kind: 'isolate', atUs: 0, links: [[0, 1]], forUs: 1000 },
  'one-way': { kind: 'one-way', atUs: 0, links: [[0, 1]], forUs: 1000 },
  bridge: { kind: 'bridge', atUs: 0, links: [[0, 1]], forUs: 1000 },
  flapping: { kind: 'flapping', atUs: 0, links: [[0, 1]], periodUs: 1000, forUs: 5000 },
  clog: { kind: 'clog', atUs: 0, links: [[0, 1]], forUs: 1000 },
  'old-messages': { kind: 'old-messages', atUs: 0, count: 4 },
  crash: { kind: 'crash', atUs: 0, replica: 0, forUs: 1000 },
  kill: { kind: 'kill', atUs: 0, replica: 0, forUs: 1000 },
  stop: { kind: 'stop', atUs: 0, replica: 0, forUs: 1000 },
  'crash-mid-turn': { kind: 'crash-mid-turn', atUs: 0, replica: 0, calls: 1, forUs: 1000 },
  'crash-in-view-change': { kind: 'crash-in-view-change', atUs: 0, replica: 0, calls: 1, forUs: 1000 },
  'crash-all': { kind: 'crash-all', atUs: 0, outages: [{ replica: 0, afterUs: 0, forUs: 1000 }] },
  'power-cut-while-writing': {
    kind: 'power-cut-while-writing',
    atUs: 0,
    replica: 0,
    target: 'segment',
    outages: [{ replica: 0, afterUs: 0, forUs: 1000 }],
  },
  pause: { kind: 'pause', atUs: 0, replica: 0, forUs: 1000 },
  skew: { kind: 'skew', atUs: 0, replica: 0, skewUs: 1000 },
  drift: { kind: 'drift', atUs: 0, replica: 0, driftPpm: 100 },
  'clock-jump': { kind: 'clock-jump', atUs: 0, replica: 0, byUs: 1000, forUs: 1000 },
  'torn-write': { kind: 'torn-write', atUs: 0, replica: 0, target: 'segment', forUs: 1000 },
  'lost-writes': { kind: 'lost-writes', atUs: 0, replica: 0, target: 'segment', forUs: 1000 },
  'lost-names': { kind: 'lost-names', atUs: 0, replica: 0, forUs: 1000 },
  'failed-sync': { kind: 'failed-sync', atUs: 0, replica: 0, forUs: 1000 },
  'failed-write': { kind: 'failed-write', atUs: 0, replica: 0, forUs: 1000 },
  'full-disk': { kind: 'full-disk', atUs: 0, replica: 0, forUs: 1000 },
  'slow-disk': { kind: 'slow-disk', atUs: 0, replica: 0, factor: 3, forUs: 1000 },
  rot: { kind: 'rot', atUs: 0, replica: 0, file: 'segment-00000001.wal', offset: 4200, op: 1, bit: 1 },
  'rot-header': { kind: 'rot-header', atUs: 0, replica: 0, file: 'headers-00000001.wal', offset: 4200, op: 1, bit: 1 },
  'rot-superblock': { kind: 'rot-superblock', atUs: 0, replica: 1, file: 'superblock', offset: 40, bit: 1 },
  'rot-file-header': { kind: 'rot-file-header', atUs: 0, replica: 0, file: 'segment-00000001.wal', offset: 40, bit: 1 },
  'slow-reads': { kind: 'slow-reads', atUs: 0, replica: 0, readUs: 1_000, forUs: 1_000 },
  'rot-segment': { kind: 'rot-segment', atUs: 0, replica: 0, how: 'bit', pick: 1 },
  'lose-pack': { kind: 'lose-pack', atUs: 0, replica: 0, how: 'file', pick: 1 },
  'crash-in-packs': {
    kind: 'crash-in-packs',
    atUs: 0,
    replica: 0,
    call: 'write',
    keeps: 'some',
    afterUs: 1,
    forUs: 1_000,
  },
  'rot-checkpoint': {
    kind: 'rot-checkpoint',
    atUs: 0,
    replica: 0,
    file: 'checkpoint-0000000000000200.ckp',
    offset: 40,
    bit: 1,
  },
  'bad-sector': { kind: 'bad-sector', atUs: 0, replica: 0, file: 'segment-00000001.wal', offset: 8300, op: 2 },
  'read-errors': { kind: 'read-errors', atUs: 0, replica: 0, rate: 0.1, forUs: 1000 },
  'misdirected-write': { kind: 'misdirected-write', atUs: 0, replica: 0, target: 'segment', op: 3, toOp: 4 },
  'lost-write': { kind: 'lost-write', atUs: 0, replica: 0, target: 'headers', op: 5 },
  'superblock-astray': { kind: 'superblock-astray', atUs: 0, replica: 0, fate: 'lost' },
  'client-crash': { kind: 'client-crash', atUs: 0, client: 0, forUs: 1000 },
  'client-cut': { kind: 'client-cut', atUs: 0, client: 0, replica: 0, forUs: 1000 },
  'slow-reader': { kind: 'slow-reader', atUs: 0, client: 0, forUs: 1000 },
  upgrade: { kind: 'upgrade', atUs: 0, replica: 0, forUs: 1000 },
  'lose-head': { kind: 'lose-head', atUs: 0, replica: 0, forUs: 1000 },
  'lose-machine': { kind: 'lose-machine', atUs: 0, replica: 0 },
  'flip-state': { kind: 'flip-state', atUs: 0, replica: 0, part: 'row', pick: 0 },
  'rude-client': { kind: 'rude-client', atUs: 0, replica: 0 },
  flood: { kind: 'flood', atUs: 0, replica: 0, sessions: 1, leadUs: 1000 },
  'session-flood': { kind: 'session-flood', atUs: 0, replica: 0, sessions: 1 },
  'change-members': { kind: 'change-members', atUs: 0, joins: 3, leaves: null },
};

/** An action that names a missing replica, client or file, as a script shrunk to a smaller cluster may. */
function outOfReach(action: FaultAction): FaultAction {
  return {
    ...action,
    ...('replica' in action ? { replica: 6 } : {}),
    ...('client' in action ? { client: 99 } : {}),
    ...('links' in action ? { links: [[5, 6]] } : {}),
    ...('joins' in action ? { joins: 6 } : {}),
    ...('outages' in action ? { outages: [{ replica: 6, afterUs: 0, forUs: 1 }] } : {}),
  };
}

describe('actions', () => {
  test('every fault kind has an action that takes effect or waits, and ignores a missing target', () => {
    const { cluster, workload } = grownCluster(3, 200);
    const { world } = worldOf(cluster, workload, [0]);
    const ambient = (kind: FaultKind) => faultTraits[kind].ambient === true && !('replica' in samples[kind]);
    for (const kind of faultKinds) {
      if (!ambient(kind) && kind !== 'old-messages') {
        const before = cluster.scheduler.pending;
        expect([kind, applyAction(world, outOfReach(samples[kind]))]).toEqual([kind, 'nothing']);
        expect(cluster.scheduler.pending).toBe(before);
      }
      expect(describeAction(samples[kind])).toContain(kind);
    }
    cluster.network.keepsOld = true;
    cluster.scheduler.runUntil(cluster.scheduler.nowUs + 200_000);
    for (const kind of faultKinds) {
      for (const machine of cluster.machines) machine.resume();
      cluster.machines.forEach((_, index) => cluster.boot(index));
      cluster.scheduler.runUntil(cluster.scheduler.nowUs + 300_000);
      expect([kind, applyAction(world, samples[kind])]).not.toEqual([kind, 'nothing']);
      // Undo the action's effects, so that the next action finds running machines.
      for (const machine of cluster.machines) machine.disarm();
      for (const replica of cluster.machines.keys()) world.traps(replica)?.clear();
      Object.assign(cluster, { failure: null });
    }
  });

  test('a superblock write is misdirected only when all four copies are equal', () => {
    const { cluster, workload } = grownCluster(3);
    const { scheduler, machines } = cluster;
    const primary = cluster.primary?.self ?? 0;
    const replica = (primary + 1) % 3;
    const { world, budget, struck } = worldOf(cluster, workload, [replica]);
    expect(applyAction(world, { kind: 'superblock-astray', atUs: 0, replica, fate: 'misdirected' })).toBe('waiting');
    // The next boot writes that copy again, and has to get it there.
    machines[replica]?.storage.flipBit('superblock', 3 * 16_384 + 40, 1);
    cluster.crash(replica);
    cluster.boot(replica);
    scheduler.runUntil(scheduler.nowUs + 100_000);
    expect([struck, budget.hasFourCopies(replica)]).toEqual([[], true]);
    cluster.crash(primary);
    scheduler.runUntil(scheduler.nowUs + 3_000_000);
    expect(struck).toEqual(['superblock-astray']);
  });

  test('a fault kind is drawn only for clusters large enough, and every run gets at least two', () => {
    const random = new Scheduler(3).random('kinds');
    const seen = new Set<FaultKind>();
    for (let i = 0; i < 400; i++) {
      const nodes = 1 + (i % 6);
      const { faults: drawn } = withStorage(random, planRun(random, { nodes }), {});
      expect(drawn.length).toBeGreaterThanOrEqual(2);
      for (const kind of drawn) {
        expect(nodes).toBeGreaterThanOrEqual(faultTraits[kind].nodesMin ?? 1);
        seen.add(kind);
      }
    }
    expect(faultKinds.filter((kind) => !seen.has(kind))).toEqual([]);
  });
});

test('a memory flip counts as gone only after the restarted replica has executed like its peers', () => {
  const state = grownCluster(3).cluster.state(0);
  if (state === undefined) throw new Error('the replica runs');
  const flips = new Flips();
  flips.begin(0, { part: 'row', isSelfDetected: true, mayBeOverwritten: true, isGone: () => true }, 0);
  flips.executed(0, true);
  // Its next boot reads a checkpoint that may have the value in it.
  flips.powered(0, 'off', 1);
  flips.powered(0, 'on', 2);
  flips.turned(0, state);
  expect(flips.has(0)).toBe(true);
  flips.executed(0, true);
  flips.turned(0, state);
  expect(flips.has(0)).toBe(false);
});

test('the frame archive keeps a bounded sample of every frame type', () => {
  const random = new Scheduler(1).random('archive');
  const archive = new FrameArchive();
  const frame = (type: number, number: number) => {
    const bytes = new Uint8Array(18);
    bytes[16] = type;
    bytes[17] = number;
    return bytes;
  };
  expect(archive.draw(random)).toBeNull();
  archive.add(random, frame(8, 1));
  for (let i = 0; i < 200; i++) archive.add(random, frame(3, i));
  const drawn = Array.from({ length: 400 }, () => archive.draw(random));
  expect(drawn.some((bytes) => bytes?.[16] === 8)).toBe(true);
  const heartbeats = new Set(drawn.filter((bytes) => bytes?.[16] === 3).map((bytes) => bytes?.[17]));
  expect(heartbeats.size).toBeGreaterThan(1);
  expect(heartbeats.size).toBeLessThanOrEqual(6);
});

describe('faults in a run', () => {
  test('a run in which a drawn fault never struck is a failure of the simulator', () => {
    const drawn = { nodes: 3, seconds: 2, plan: { faults: ['crash', 'rot'] as const } };
    const result = runSeed(1, { ...drawn, script: [{ kind: 'calm', atUs: 2_000_000 }] }, platformHasher);
    expect(result.failure).toMatchObject({ kind: 'hollow' });
    expect(result.failure?.message).toContain('crash, rot');
  });

  test('a fault that throws is still recorded in the script', () => {
    const fatal: FaultAction = {
      kind: 'kill',
      atUs: 1_000,
      forUs: 1_000,
      get replica(): number {
        throw new Error('no such thing');
      },
    };
    const result = runSeed(1, { nodes: 1, seconds: 1, faults: [], script: [fatal] }, platformHasher);
    expect(result.failure).toMatchObject({ kind: 'fatal' });
    expect(result.script).toHaveLength(1);
  });

  test('a run that acknowledged too few commands fails', () => {
    const options = { nodes: 3, seconds: 2, faults: ['skew'] as const, plan: { acknowledgedMin: 100_000 } };
    expect(runSeed(2, options, platformHasher).failure?.message).toContain('commands were acknowledged');
  });

  test('the replacement of a machine that must stay broken is broken too', () => {
    const broken = [{ replica: 1, how: 'down' }] as const;
    const plan = { weak: [1], broken, mendsBroken: false, finalBlackout: false, simulatedSecondsMin: 2 };
    const script = [
      { kind: 'lose-machine', atUs: 1_900_000, replica: 1 },
      { kind: 'calm', atUs: 2_000_000 },
    ] as const;
    const result = runSeed(3, { nodes: 3, seconds: 2, faults: [], plan, script }, platformHasher);
    expect(result.failure).toBeNull();
    expect(result.stateHashes).toHaveLength(2);
  });

  test('damage beyond the budget may stop the cluster, but causes no fork or silent loss', () => {
    const outcomes = new Set<string>();
    for (let seed = 1; seed <= 12 && !outcomes.has('stopped'); seed++) {
      const options = { nodes: 3, seconds: 2, faults: ['rot'] as const, plan: { exceeds: true } };
      const result = runSeed(seed, options, platformHasher);
      expect([seed, result.failure]).toEqual([seed, null]);
      outcomes.add(result.stats.exceeded);
      const replayed = runSeed(seed, { plan: result.plan, script: result.script }, platformHasher);
      expect(replayed.traceHash).toBe(result.traceHash);
    }
    expect(outcomes).toContain('stopped');
  });
});
