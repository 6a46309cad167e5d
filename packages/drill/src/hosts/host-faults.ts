import {
  type ArmedFault,
  type DrillHosts,
  type DrillNode,
  faultSecondsMax,
  isNetworkFault,
  statesTrouble,
  waitFor,
} from '@kimberlite/tooling';
import { answering, demand, newProcesses, viewChanged, viewChanges } from '../evidence.ts';
import {
  acknowledgedMore,
  everyRegisterWritten,
  type Injected,
  pauseMsDefault,
  probeAt,
  sleepUntil,
  type Stage,
  successors,
} from '../faults.ts';
import { type NodeStatus, primaryAmong } from '../node-status.ts';
import type { CustomScenario } from '../scenario.ts';
import { askIsolated, partitionMsDefault } from '../scenarios/network.ts';
import { type HostScenario, type HostScenarioName, hostScenarios, minorityOf, targetsOf } from './host-scenarios.ts';

/** Time for a node to start and catch up. */
const recoverMsMax = 300_000;
/**
 * The most attempts to prepare a fault on the hosts. An attempt is repeated if the primary changes meanwhile, as when
 * the role returns to its preferred zone.
 */
const armingsMax = 5;

/** Waits until the cluster is healthy, and otherwise rejects with what is wrong. */
export async function awaitHealth(
  hosts: Pick<DrillHosts, 'troubles'>,
  when: string,
  options: { readonly timeoutMs?: number; readonly signal?: AbortSignal },
): Promise<void> {
  let troubles: readonly string[] = [];
  const look = async (): Promise<true | undefined> => {
    troubles = await hosts.troubles();
    if (troubles.some((trouble) => trouble.startsWith(statesTrouble))) throw new Error(statesTrouble);
    return troubles.length === 0 || undefined;
  };
  await waitFor('a healthy cluster', look, { timeoutMs: recoverMsMax, everyMs: 500, ...options }).catch(
    (error: unknown) => {
      options.signal?.throwIfAborted();
      throw troubles.length === 0 ? error : new Error(`the cluster is not healthy ${when}: ${troubles.join('; ')}`);
    },
  );
}

/** Describes how the statuses differ from those of a complete cluster with this primary. Undefined if they do not. */
function changeIn(
  rows: readonly (NodeStatus | undefined)[],
  nodes: readonly DrillNode[],
  primary: number,
): string | undefined {
  const silent = nodes.find(({ replica }) => !rows.some((row) => row?.replica === replica));
  if (silent !== undefined) return `node ${silent.replica} did not answer`;
  return rows[primaryAmong(rows) ?? -1]?.replica === primary ? undefined : `node ${primary} was no longer the primary`;
}

interface Struck {
  readonly armed: ArmedFault;
  readonly at: number;
  readonly replicas: readonly number[];
  readonly hostNames: string;
  readonly hitsPrimary: boolean;
  readonly before: readonly NodeStatus[];
}

/** One scenario on real hosts. */
export class HostFaults implements CustomScenario {
  readonly name: HostScenarioName;
  private readonly scenario: HostScenario;
  private readonly hosts: DrillHosts;
  private armed: ArmedFault | undefined;

  constructor(name: HostScenarioName, hosts: DrillHosts) {
    this.name = name;
    this.scenario = hostScenarios[name];
    this.hosts = hosts;
  }

  readonly inject = async (stage: Stage): Promise<Injected> => {
    const injected = await (this.scenario.isRolling ? this.roll(stage) : this.injectOnce(stage));
    return { kind: this.name, measuresRepair: true, ...injected };
  };

  /**
   * Ends the fault of a round that has failed or was aborted. Errors are ignored, because an unreachable host undoes
   * the fault itself after a timeout.
   */
  async end(): Promise<void> {
    await Promise.allSettled([this.armed?.end()]);
  }

  private async injectOnce(stage: Stage): Promise<Omit<Injected, 'kind'>> {
    const { nodes } = this.hosts;
    const struck = await this.strike(stage, (primary) => targetsOf(this.name, nodes, primary));
    const { armed, at, replicas } = struck;
    const isOutage = replicas.length > minorityOf(nodes.length);
    let dropped: number | null = null;
    const undo = async (): Promise<void> => {
      await this.hold(stage, struck, isOutage);
      dropped = await armed.end();
      await awaitHealth(this.hosts, 'after the fault', stage);
    };
    // If the fault leaves no majority, undo it now. The round waits for acknowledged writes before it calls `repair`,
    // and none could succeed.
    if (isOutage) await undo();
    const evidence = async () => `on ${struck.hostNames}, ${await this.evidence(stage, struck, isOutage, dropped)}`;
    return { replicas, at, repair: isOutage ? async () => {} : undo, evidence };
  }

  /** Lets the fault last, and then sends the struck nodes reads that they could answer only with stale values. */
  private async hold(stage: Stage, { at, replicas }: Struck, isOutage: boolean): Promise<void> {
    const { fault } = this.scenario;
    if (fault === 'kill') return;
    const leavesClients = fault === 'partition' || fault === 'one-way';
    await sleepUntil(stage, at + (stage.pauseMs ?? (leavesClients ? partitionMsDefault : pauseMsDefault)));
    if (isOutage) return;
    await everyRegisterWritten(stage, at);
    for (const replica of replicas) {
      if (leavesClients) await askIsolated(stage, replica, at);
      else probeAt(stage, replica).askAll();
    }
  }

  private async evidence(stage: Stage, struck: Struck, isOutage: boolean, dropped: number | null): Promise<string> {
    const { before, replicas, hitsPrimary, hostNames } = struck;
    const { fault } = this.scenario;
    if (fault === 'kill') return `${await newProcesses(stage, before, replicas)}; ${await viewChanges(stage, before)}`;
    if (dropped === null) {
      throw new Error(
        `the fault on ${hostNames} ended by itself: the connection to a host broke, or too few calls succeeded within ${faultSecondsMax} s`,
      );
    }
    demand(dropped > 0 || !isNetworkFault(fault), `the rules on ${hostNames} dropped no packet`);
    const views = await (hitsPrimary && !isOutage ? viewChanged : viewChanges)(stage, before);
    return `${isNetworkFault(fault) ? `${dropped} packets were dropped` : 'the node was paused'}; ${views}`;
  }

  private async roll(stage: Stage): Promise<Omit<Injected, 'kind'>> {
    const before = await answering(stage);
    const primary = await stage.cluster.primary();
    const replicas = [...successors(stage, primary), primary];
    let at = Number.POSITIVE_INFINITY;
    for (const replica of replicas) {
      const struck = await this.strike(stage, () => this.hosts.nodes.filter((node) => node.replica === replica));
      at = Math.min(at, struck.at);
      await acknowledgedMore(stage, 100);
      await struck.armed.end();
      await awaitHealth(this.hosts, `after the restart on ${struck.hostNames}`, stage);
    }
    const evidence = async () => `${await newProcesses(stage, before, replicas)}; ${await viewChanges(stage, before)}`;
    return { replicas, at, repair: async () => {}, evidence };
  }

  /**
   * Prepares the fault on the chosen hosts, then triggers it. Preparing takes several ssh round trips, so the cluster
   * is checked again, and the start time is taken, only afterwards.
   */
  private async strike(stage: Stage, choose: (primary: number) => readonly DrillNode[]): Promise<Struck> {
    const { hosts } = this;
    let obstacle: string | undefined;
    for (let attempt = 1; attempt <= armingsMax; attempt++) {
      await awaitHealth(hosts, 'before the fault', stage);
      const primary = await stage.cluster.primary();
      const targets = choose(primary);
      const replicas = targets.map(({ replica }) => replica);
      const armed = await hosts.arm(this.scenario.fault, replicas);
      this.armed = armed;
      const [rows, troubles] = await Promise.all([stage.cluster.statuses(), hosts.troubles()]);
      obstacle = troubles[0] ?? changeIn(rows, hosts.nodes, primary);
      if (obstacle === undefined && stage.signal?.aborted !== true) {
        const before = rows.filter((row) => row !== undefined);
        const at = performance.now();
        await armed.strike();
        const hostNames = targets.map(({ host }) => host).join(', ');
        return { armed, at, replicas, hostNames, hitsPrimary: replicas.includes(primary), before };
      }
      await armed.end();
    }
    stage.signal?.throwIfAborted();
    throw new Error(
      `the cluster changed just before the fault, ${armingsMax} times in a row; the last time, ${obstacle}; check \`kimberlite status\``,
    );
  }
}
