import { type RandomState, randomChance, randomInt, randomPick, replicasMax } from '@kimberlite/base';
import { membersOf } from '@kimberlite/vsr';
import type { Cluster } from '../environment/cluster.ts';
import type { ActionOf } from './action.ts';
import type { DamageBudget } from './damage-budget.ts';
import { mayJoin } from './membership.ts';

/** The drawn changes rarely shrink a group below this many voters, because a smaller group tolerates no failure. */
const votersMin = 3;
/** A group with at least this many voters usually shrinks. */
const votersMax = 5;

/** Draws a membership change. Returns none while another is in progress. */
export function drawChange(
  cluster: Cluster,
  budget: DamageBudget,
  random: RandomState,
  atUs: number,
): readonly ActionOf<'change-members'>[] {
  if (cluster.changing) return [];
  const { group, machines } = cluster;
  const { voters, standbys } = group;
  const members = membersOf(group);
  const numbers = Array.from({ length: Math.min(replicasMax, machines.length + 1) }, (_, i) => i);
  const free = numbers.filter((i) => !members.includes(i) && mayJoin(cluster, i));
  const [standby] = standbys;
  const joins = standby ?? (free.length === 0 ? null : randomPick(random, free));
  const leaves = randomPick(random, randomChance(random, 0.15) ? members : voters);
  const wanted = ((): Pick<ActionOf<'change-members'>, 'joins' | 'leaves'> => {
    const roll = randomInt(random, 0, 9);
    // Draw a replacement only if there are several voters. A sole voter is the primary, which cannot be replaced.
    if (joins !== null && roll < 3 && voters.length > 1) return { joins, leaves };
    const floor = randomChance(random, 0.2) ? 1 : votersMin;
    const grows = voters.length < floor || (voters.length < votersMax ? roll < 7 : roll < 4);
    if (joins !== null && (grows || voters.length <= floor)) return { joins, leaves: null };
    return { joins: null, leaves: voters.length <= floor ? null : leaves };
  })();
  if (wanted.joins === null && wanted.leaves === null) return [];
  const after = voters.filter((replica) => replica !== wanted.leaves);
  if (wanted.joins !== null) after.push(wanted.joins);
  return budget.toleratesWeakVoters({ voters: after }) ? [{ kind: 'change-members', atUs, ...wanted }] : [];
}
