import { unreachable } from '@kimberlite/base';
import type { HostPhase } from '@kimberlite/host';
import { describeStateSync, type ReplicaHealth, type StatusRow } from '@kimberlite/wire';
import type { HealthCheck } from './health.ts';

/** The inputs of the health checks, gathered for each request. */
export interface NodeCondition {
  readonly phase: HostPhase;
  /** The replica's status; undefined before it has booted. */
  readonly status: string | undefined;
  /** Undefined before the replica has booted. */
  readonly health: ReplicaHealth | undefined;
  /** The checkpoint being loaded, or null. */
  readonly loading: { readonly op: number; readonly done: number; readonly parts: number } | null;
  readonly stateSync?: StatusRow['stateSync'];
  /** Why the replica is quarantined, or null. */
  readonly divergence: string | null;
  /** A problem that needs an operator, or null. */
  readonly operatorProblem: string | null;
  /** Why the release in force is not loaded, or null. Undefined unless the node allows deploys. */
  readonly releaseProblem?: string | null | undefined;
  readonly fatal: Error | null;
  readonly stopping: boolean;
  readonly replica: number;
  /** The replicas of the group that vote. */
  readonly voters: readonly number[];
  /** For each other replica, why its connection is down, or null if it is up. */
  readonly peers: ReadonlyMap<number, string | null>;
}

export const liveChecks = ({ fatal }: NodeCondition): readonly HealthCheck[] => [
  { name: 'process', problem: fatal === null ? null : oneLine(fatal.message) },
];

export const startedChecks = (condition: NodeCondition): readonly HealthCheck[] => [
  { name: 'ports', problem: null },
  { name: 'log', problem: logProblem(condition.phase) },
  { name: 'state', problem: stateProblem(condition) },
];

export const readyChecks = (condition: NodeCondition): readonly HealthCheck[] => [
  ...startedChecks(condition),
  { name: 'replica', problem: replicaProblem(condition) },
  { name: 'peers', problem: peersProblem(condition) ?? contactProblem(condition) },
  ...(condition.releaseProblem === undefined ? [] : [{ name: 'release', problem: condition.releaseProblem }]),
  { name: 'serving', problem: condition.stopping ? 'this node is stopping' : null },
];

function logProblem(phase: HostPhase): string | null {
  switch (phase) {
    case 'new':
    case 'opening':
      return 'is being opened';
    case 'running':
    case 'stopping':
      return null;
    case 'stopped':
      return 'is closed';
    case 'failed':
      return 'has failed; see the log of this process';
    default:
      return unreachable(phase);
  }
}

function stateProblem({ loading }: NodeCondition): string | null {
  if (loading === null) return null;
  const { op, done, parts } = loading;
  return `is being read from the checkpoint at op ${op}: ${done} of ${parts} parts`;
}

function replicaProblem({ status, divergence, operatorProblem, health, stateSync }: NodeCondition): string | null {
  if (status === undefined) return 'has not booted yet';
  if (divergence !== null) return `is in ${status}: ${oneLine(divergence)}`;
  if (operatorProblem !== null) return `is in ${status}: ${oneLine(operatorProblem)}`;
  if (stateSync !== undefined) return `is in ${status}, ${describeStateSync(stateSync)}`;
  if (status !== 'normal') return `is in ${status}`;
  if (health === undefined || health.isCaughtUp) return null;
  return health.lag > 0
    ? `is catching up: ${health.lag} committed ops are not applied`
    : 'cannot confirm that it is up to date and has all of its data';
}

/**
 * Why the replica lacks contact with a quorum, or null. This goes by answers rather than open connections, whose
 * packets a firewall may be dropping.
 */
function contactProblem({ health }: NodeCondition): string | null {
  if (health === undefined || health.hasQuorum) return null;
  return `has no contact with a quorum and its primary (replicas that answer: ${health.contacts.join(', ') || 'none'})`;
}

/**
 * Describes the missing connections if too few voters are connected, or returns null. No op can commit without a
 * connected majority.
 */
function peersProblem({ peers, replica, voters }: NodeCondition): string | null {
  const others = voters.filter((voter) => voter !== replica);
  const apart = others.flatMap((voter): [number, string][] => {
    const problem = peers.get(voter) ?? (peers.has(voter) ? null : 'never connected');
    return problem === null ? [] : [[voter, problem]];
  });
  const together = voters.length - apart.length;
  if (together > voters.length / 2) return null;
  const reasons = apart.map(([peer, problem]) => `replica ${peer}: ${oneLine(problem)}`).join('; ');
  return `reaches ${together} of ${voters.length} replicas, less than a majority (${reasons})`;
}

/** Removes line breaks, because the output has one line for each check. */
const oneLine = (text: string): string => text.replace(/\s*[\r\n]+\s*/g, ' ');
