import { type RandomState, randomChance, randomFloat, randomInt, randomPick, unreachable } from '@kimberlite/base';
import { sessionsMax } from '@kimberlite/base';
import { membersOf } from '@kimberlite/vsr';
import type { Cluster } from '../environment/cluster.ts';
import type { RunPlan } from '../plan.ts';
import { type ActionOf, type FaultAction, type Outage, packDamages, segmentDamages } from './action.ts';
import type { DamageBudget } from './damage-budget.ts';
import { type DamageKind, drawDamage, drawOp } from './draw-disk.ts';
import { drawChange } from './draw-change.ts';
import { flipPartsWithin } from './flip-state.ts';
import { drawLinks, type LinkShape } from './draw-links.ts';
import { type FaultKind, faultKinds, faultTraits, type FileTarget, isAmbient, isSegmentFault } from './kinds.ts';

/** The fewest kinds of fault in a run. */
const kindsMin = 2;

/** Swarm testing: each run enables a random subset of the kinds, so that common faults do not always mask rare ones. */
export function drawFaults(random: RandomState, nodes: number): readonly FaultKind[] {
  const rate = randomPick(random, [0.05, 0.1, 0.2, 0.35]);
  const possible = faultKinds.filter((kind) => !isSegmentFault(kind) && nodes >= (faultTraits[kind].nodesMin ?? 1));
  const drawn = new Set(possible.filter((kind) => randomChance(random, rate * (faultTraits[kind].weight ?? 1))));
  // Usually add a fault that forces a view change, because most bugs involve one.
  if (randomChance(random, 0.7))
    drawn.add(
      randomPick(
        random,
        possible.filter((kind) => faultTraits[kind].forcesViewChange),
      ),
    );
  const common = possible.filter((kind) => faultTraits[kind].weight === undefined);
  while (drawn.size < kindsMin) drawn.add(randomPick(random, common));
  // Do not combine read errors with lost writes. Together they could make an acknowledged op look torn.
  if (drawn.has('misdirected-write') || drawn.has('lost-write') || drawn.has('superblock-astray'))
    drawn.delete('read-errors');
  // Do not flood a network with little bandwidth, because the view would change before the queue fills.
  if (drawn.has('narrow-network')) drawn.delete('flood');
  return faultKinds.filter((kind) => drawn.has(kind));
}

/** The bytes of prepares and checkpoint parts that may be queued ahead of a new session's registration. */
const bytesAhead = 200_000;

/** About the time from a pack's first write until the superblock names its checkpoint. */
const packWorkUs = 5_000;

/** Draws the faults of one run, based on the current state of the cluster. */
export class FaultDraws {
  private readonly cluster: Cluster;
  private readonly budget: DamageBudget;
  private readonly random: RandomState;
  private readonly plan: RunPlan;
  private readonly hasStruck: (kind: FaultKind) => boolean;

  constructor(options: {
    readonly cluster: Cluster;
    readonly budget: DamageBudget;
    readonly random: RandomState;
    readonly plan: RunPlan;
    readonly hasStruck: (kind: FaultKind) => boolean;
  }) {
    this.cluster = options.cluster;
    this.budget = options.budget;
    this.random = options.random;
    this.plan = options.plan;
    this.hasStruck = options.hasStruck;
  }

  /** The faults that last for the entire phase. */
  ambient(): readonly FaultAction[] {
    return this.plan.faults.filter(isAmbient).flatMap((kind) => this.strike(kind, 0));
  }

  /**
   * Draws one fault of this kind and its accompanying actions, which may be due later. Empty if none is possible now.
   */
  strike(kind: FaultKind, atUs: number): readonly FaultAction[] {
    const { random } = this;
    const forUs = this.durationUs();
    const replica = this.victim();
    switch (kind) {
      case 'loss':
      case 'replay':
        return [{ kind, atUs, rate: randomPick(random, [0.005, 0.03, 0.1]) }];
      case 'duplication':
        return [{ kind, atUs, rate: randomPick(random, [0.01, 0.05, 0.2]) }];
      case 'reordering':
        return [{ kind, atUs }];
      case 'slow-network':
        return [{ kind, atUs, latencyMinUs: 500, latencyMeanUs: randomPick(random, [2_000, 5_000, 15_000]) }];
      case 'narrow-network':
        return [{ kind, atUs, bytesPerSecond: randomPick(random, [200_000, 1_000_000]) }];
      case 'partition':
      case 'isolate':
      case 'one-way':
      case 'bridge':
      case 'flapping':
      case 'clog':
        return this.breakLinks(kind, atUs, replica, forUs);
      case 'old-messages':
        return [{ kind, atUs, count: randomPick(random, [4, 16, 40]) }];
      case 'crash':
      case 'kill':
      case 'stop':
      case 'pause':
        return [{ kind, atUs, replica, forUs }];
      case 'upgrade':
        return this.upgrade(atUs, replica, forUs);
      case 'crash-mid-turn':
        return [{ kind, atUs, replica, calls: randomInt(random, 0, 40), forUs }];
      case 'crash-in-view-change':
        return this.crashInViewChange(atUs);
      case 'crash-all':
        return [{ kind, atUs, outages: this.blackout(2_000) }];
      case 'power-cut-while-writing':
        return [{ kind, atUs, replica, target: this.target(), outages: this.blackout(randomPick(random, [1, 300])) }];
      case 'skew':
        return this.everyone().map((each) => ({
          kind,
          atUs,
          replica: each,
          skewUs: randomInt(random, -200_000, 200_000),
        }));
      case 'drift':
        return this.everyone().map((each) => ({
          kind,
          atUs,
          replica: each,
          driftPpm: randomInt(random, -10_000, 10_000),
        }));
      case 'clock-jump':
        return [{ kind, atUs, replica, byUs: randomInt(random, -3_000_000, 3_000_000), forUs }];
      case 'torn-write':
      case 'lost-writes':
        return [{ kind, atUs, replica, target: this.target(), forUs }];
      case 'lost-names':
      case 'failed-sync':
      case 'failed-write':
        return [{ kind, atUs, replica, forUs }];
      // Keep the disk full long enough for the log to need a new file.
      case 'full-disk':
        return [{ kind, atUs, replica, forUs: 3_000_000 + 2 * forUs }];
      case 'slow-disk':
        return [{ kind, atUs, replica, factor: randomPick(random, [3, 10, 30]), forUs: 2 * forUs }];
      case 'rot':
      case 'rot-header':
      case 'rot-superblock':
      case 'rot-file-header':
      case 'rot-checkpoint':
      case 'bad-sector':
        return this.damage(kind, atUs, forUs);
      // Restart the replica so that it reads its disk. A restart makes only about 20 reads, so a rate below these might
      // fail none in an entire run.
      case 'read-errors':
        return this.onWeak((weak) => [
          { kind, atUs, replica: weak, rate: randomPick(random, [0.01, 0.03, 0.1]), forUs: 500_000 + forUs },
          { kind: 'crash', atUs: atUs + 50_000, replica: weak, forUs: 50_000 },
        ]);
      case 'misdirected-write':
      case 'lost-write':
        return this.onWeak((weak) => this.misplace(kind, atUs, weak, forUs));
      case 'superblock-astray': {
        const fate = randomPick(random, ['lost', 'misdirected'] as const);
        // Also force a view change, so that there is a superblock write to lose or misdirect.
        return this.onWeak((weak) => [{ kind, atUs, replica: weak, fate }, ...this.forceViewChange(atUs)]);
      }
      case 'slow-reads':
        return [{ kind, atUs, replica, readUs: randomPick(random, [200, 1_000, 5_000]), forUs: 500_000 + 2 * forUs }];
      case 'rot-segment':
      case 'lose-pack':
        // If members can change, damage only weak replicas, the minority whose data is expendable. The replica that has
        // the other copy of a segment may be about to leave.
        return this.plan.faults.includes('change-members')
          ? this.onWeak((weak) => this.damagePacks(kind, atUs, weak, forUs))
          : this.damagePacks(kind, atUs, replica, forUs);
      case 'crash-in-packs': {
        const call = randomPick(random, ['write', 'write', 'remove'] as const);
        const keeps = randomPick(random, ['some', 'nothing', 'everything'] as const);
        return [{ kind, atUs, replica, call, keeps, afterUs: randomInt(random, 1, packWorkUs), forUs }];
      }
      // The primary stays down long enough for a view change to start.
      case 'lose-head':
        return this.onWeak((weak) => [{ kind, atUs, replica: weak, forUs: 400_000 + forUs }]);
      case 'change-members':
        return this.changeMembers(atUs);
      case 'lose-machine':
        return this.onWeak((weak) => [{ kind, atUs, replica: weak }]);
      case 'flip-state':
        return this.onWeak((weak) => [
          {
            kind,
            atUs,
            replica: weak,
            part: randomPick(random, flipPartsWithin(this.plan.seconds)),
            pick: randomInt(random, 0, 1_000),
          },
        ]);
      case 'client-crash':
      case 'slow-reader':
        return [{ kind, atUs, client: this.client(), forUs }];
      case 'client-cut':
        return [{ kind, atUs, client: this.client(), replica, forUs }];
      case 'rude-client':
        return [{ kind, atUs, replica: this.primary() ?? replica }];
      case 'flood':
        return this.flood(atUs);
      case 'session-flood':
        return [{ kind, atUs, replica: this.primary() ?? replica, sessions: sessionsMax + 8 }];
      default:
        return unreachable(kind);
    }
  }

  private everyone(): readonly number[] {
    return Array.from({ length: this.cluster.nodes }, (_, index) => index);
  }

  private client(): number {
    return randomInt(this.random, 0, this.plan.clients.length - 1);
  }

  private target(): FileTarget {
    return randomPick(this.random, ['segment', 'segment', 'headers', 'superblock']);
  }

  private primary(): number | null {
    return this.cluster.primary?.self ?? null;
  }

  /** Picks the replica for a fault. It favours the primary, where faults have the most effect. */
  private victim(): number {
    const primary = this.primary();
    if (primary !== null && randomChance(this.random, 0.5)) return primary;
    return randomInt(this.random, 0, this.cluster.nodes - 1);
  }

  /** How long a fault lasts: often short, sometimes longer than every timeout. */
  private durationUs(): number {
    return Math.floor(randomPick(this.random, this.plan.durationsUs) * (0.5 + randomFloat(this.random)));
  }

  private breakLinks(kind: LinkShape, atUs: number, victim: number, forUs: number): readonly FaultAction[] {
    const links = drawLinks(this.random, kind, this.cluster.nodes, victim);
    if (links.length === 0) return [];
    if (kind !== 'flapping') return [{ kind, atUs, links, forUs }];
    const periodUs = randomPick(this.random, [30_000, 150_000, 400_000]);
    return [{ kind, atUs, links, periodUs, forUs: Math.max(forUs, 4 * periodUs) }];
  }

  /**
   * Upgrades the machine `first`, and half of the time every other outdated machine too. The cluster's protocol version
   * rises only once all are upgraded.
   */
  private upgrade(atUs: number, first: number, forUs: number): readonly FaultAction[] {
    const rest = this.everyone().filter((replica) => replica !== first && this.cluster.releases.isOutdated(replica));
    const replicas = randomChance(this.random, 0.5) ? [first, ...rest] : [first];
    return replicas.map((replica, index) => ({ kind: 'upgrade', atUs: atUs + index * forUs, replica, forUs }));
  }

  /** Takes the primary down, and crashes a backup during the resulting view change. */
  private crashInViewChange(atUs: number): readonly FaultAction[] {
    const { random } = this;
    const primary = this.primary() ?? 0;
    const others = this.everyone().filter((replica) => replica !== primary);
    if (others.length === 0) return [];
    const calls = randomInt(random, 0, 12);
    const arm: FaultAction = {
      kind: 'crash-in-view-change',
      atUs,
      replica: randomPick(random, others),
      calls,
      forUs: this.durationUs(),
    };
    return [arm, ...this.forceViewChange(atUs)];
  }

  /** Pauses or crashes the primary for long enough to cause a view change. */
  private forceViewChange(atUs: number): readonly FaultAction[] {
    const replica = this.primary();
    const kind = randomPick(this.random, ['pause', 'crash'] as const);
    return replica === null ? [] : [{ kind, atUs, replica, forUs: 400_000 + this.durationUs() }];
  }

  private blackout(withinUs: number): readonly Outage[] {
    return this.everyone().map((replica) => ({
      replica,
      afterUs: randomInt(this.random, 0, withinUs),
      forUs: 5_000 + this.durationUs(),
    }));
  }

  /**
   * Draws a membership change that does not rule out a fault still to come. While such a fault needs them, it keeps
   * enough voters and at least one weak member, whose data is expendable.
   */
  private changeMembers(atUs: number): readonly FaultAction[] {
    const { cluster, budget, random, plan } = this;
    const { voters } = cluster.group;
    const weak = membersOf(cluster.group).filter((replica) => budget.isWeak(replica));
    const yetToStrike = plan.faults.filter((kind) => !this.hasStruck(kind)).map((kind) => faultTraits[kind]);
    const isNeeded = yetToStrike.some(({ needsWeak }) => needsWeak === true);
    const stays = isNeeded && weak.length === 1 ? weak[0] : undefined;
    const votersMin = Math.max(1, ...yetToStrike.map(({ nodesMin }) => nodesMin ?? 1));
    const isEnough = ({ joins, leaves }: ActionOf<'change-members'>): boolean =>
      leaves === null || joins !== null || !voters.includes(leaves) || voters.length > votersMin;
    return drawChange(cluster, budget, random, atUs).filter((change) => change.leaves !== stays && isEnough(change));
  }

  private onWeak(make: (replica: number) => readonly FaultAction[]): readonly FaultAction[] {
    const { weak } = this.plan;
    return weak.length === 0 ? [] : make(randomPick(this.random, weak));
  }

  /** Draws damage to a disk, and usually a restart too, so that recovery finds the damage. */
  private damage(kind: DamageKind, atUs: number, forUs: number): readonly FaultAction[] {
    const { cluster, budget, random } = this;
    const action = drawDamage({ cluster, budget, random, atUs }, kind);
    if (action === null || !('replica' in action)) return [];
    const restart: FaultAction = { kind: 'crash', atUs, replica: action.replica, forUs };
    return randomChance(random, 0.7) ? [action, restart] : [action];
  }

  /**
   * Draws damage to a replica's packs, and sometimes a restart too, which empties the cache so that the packs are read.
   */
  private damagePacks(
    kind: 'rot-segment' | 'lose-pack',
    atUs: number,
    replica: number,
    forUs: number,
  ): readonly FaultAction[] {
    const { random } = this;
    const place = () => ({ atUs, replica, pick: randomInt(random, 0, 1_000_000) });
    const actions: FaultAction[] =
      kind === 'lose-pack'
        ? [{ kind, ...place(), how: randomPick(random, packDamages) }]
        : Array.from({ length: randomPick(random, [1, 4, 12]) }, () => ({
            kind,
            ...place(),
            how: randomPick(random, segmentDamages),
          }));
    return randomChance(random, 0.3) ? [...actions, { kind: 'crash', atUs, replica, forUs }] : actions;
  }

  private misplace(
    kind: 'misdirected-write' | 'lost-write',
    atUs: number,
    replica: number,
    forUs: number,
  ): readonly FaultAction[] {
    const { cluster, budget, random } = this;
    const draw = { cluster, budget, random, atUs };
    const place = { atUs, replica, target: randomPick(random, ['segment', 'headers'] as const) };
    const op = drawOp(draw, replica);
    const action: FaultAction =
      kind === 'lost-write' ? { kind, ...place, op } : { kind, ...place, op, toOp: drawOp(draw, replica) };
    const restart: FaultAction = { kind: 'crash', atUs, replica, forUs };
    return randomChance(random, 0.5) ? [action, restart] : [action];
  }

  /** Isolates the primary during the flood. Otherwise the queue would drain as fast as it fills. */
  private flood(atUs: number): readonly FaultAction[] {
    const replica = this.primary();
    if (replica === null) return [];
    // Allow time for the sessions to register, given the network's latency and the data queued ahead of them.
    const { latencyMeanUs } = this.cluster.links.linkFaults;
    const { bytesPerSecond } = this.cluster.network.linkFaults;
    const aheadUs = bytesPerSecond === 0 ? 0 : Math.ceil((bytesAhead * 1_000_000) / bytesPerSecond);
    const leadUs = 150_000 + 30 * latencyMeanUs + aheadUs;
    const links = drawLinks(this.random, 'isolate', this.cluster.nodes, replica);
    return [
      { kind: 'flood', atUs, replica, sessions: 9, leadUs },
      { kind: 'isolate', atUs: atUs + leadUs - 5_000, links, forUs: 200_000 + 10 * latencyMeanUs },
    ];
  }
}
