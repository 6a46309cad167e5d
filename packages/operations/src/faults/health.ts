import { quorumsOf } from '@kimberlite/base';
import { type DrillNode, statesTrouble, type StatusDocument } from '@kimberlite/tooling';
import { describeAgreement } from '@kimberlite/wire';
import { failedReloads, rowOf, troubleOf, votersOf } from '../cluster/quorum.ts';
import { specName } from '../cluster/spec.ts';

/**
 * Lists the ways in which the cluster is already unhealthy, so that injecting a fault could do more harm than
 * announced. If no node answered, `status` is a string with the reason.
 */
export function troublesOf(status: StatusDocument | string, nodes: readonly Omit<DrillNode, 'zone'>[]): string[] {
  if (typeof status === 'string') return [`no node answers (${status})`];
  if (status.states.verdict === 'differ')
    return [`${statesTrouble}. ${describeAgreement(status.states).replace(/\.$/, '')}`];
  const voters = votersOf(status)
    .toSorted((a, b) => a - b)
    .join(', ');
  const listed = nodes.map(({ replica }) => replica).join(', ');
  if (voters !== listed) return [`the voters are replicas ${voters}, but ${specName} lists the hosts of ${listed}`];
  const troubles = nodes.flatMap(({ replica, host }) => {
    const hasRefusedFiles = failedReloads(status, replica).length > 0;
    const trouble =
      troubleOf(status, replica) ?? (hasRefusedFiles ? 'has failed a reload, and might not start again' : null);
    return trouble === null ? [] : [`the node on ${host} ${trouble}`];
  });
  if (troubles.length > 0) return troubles;
  if (status.problem !== null) return [status.problem];
  const links = missingLinks(status, nodes);
  if (links.length > 0) return links;
  // Also check how many failures the primary says the cluster tolerates. It may discount a node whose own status looks
  // healthy, such as one that lacks data or whose clock disagrees.
  const spare = nodes.length - quorumsOf(nodes.length).viewChange;
  return status.canLose < spare
    ? [`the cluster can lose ${status.canLose} of its ${nodes.length} nodes, not ${spare}`]
    : [];
}

/**
 * Describes each pair of nodes without contact. The primary works without the links between backups, but its successor
 * needs them.
 */
function missingLinks(status: StatusDocument, nodes: readonly Omit<DrillNode, 'zone'>[]): string[] {
  return nodes.flatMap(({ replica, host }) => {
    const contacts = rowOf(status, replica)?.health?.contacts;
    return nodes
      .filter((other) => other.replica !== replica && contacts?.includes(other.replica) === false)
      .map((other) => `the node on ${host} has no contact with ${other.host}`);
  });
}
