import { quorumsOf, unreachable } from '@kimberlite/base';

// Decides how a cluster gets from its members to the listed hosts. It uses only what can be observed, so an interrupted
// run continues where it stopped.

export interface NamedReplica {
  readonly replica: number;
  readonly name: string;
}

export interface ListedReplica extends NamedReplica {
  readonly host: 'unreachable' | 'empty' | 'has-data';
}

export interface Membership {
  readonly voters: readonly number[];
  readonly standbys: readonly number[];
  readonly primary: number;
  /** The replicas that give their status, or are in contact with the primary. */
  readonly running: readonly number[];
  /** The replicas that could stand in for a failed voter now. */
  readonly healthy: readonly number[];
  readonly listed: readonly ListedReplica[];
  /** Hosts in cluster.yaml that cannot join until a departing node frees its replica number. */
  readonly waiting: readonly string[];
  /** Nodes whose hosts are no longer listed. */
  readonly departed: readonly NamedReplica[];
}

export type Change =
  /** `reset` removes a listed member that has lost its data. `retire` clears the host of a node that is no member. */
  | { readonly type: 'join' | 'promote' | 'remove' | 'reset' | 'retire'; readonly node: NamedReplica }
  | { readonly type: 'replace'; readonly node: NamedReplica; readonly by: NamedReplica };

/** Why the next change must not be made, with the remedy. */
export interface Obstacle {
  readonly type: 'obstacle';
  readonly reason: string;
}

const obstacle = (reason: string): Obstacle => ({ type: 'obstacle', reason });
const among =
  (replicas: readonly number[]) =>
  ({ replica }: NamedReplica): boolean =>
    replicas.includes(replica);
const namesOf = (nodes: readonly NamedReplica[]): string => nodes.map(({ name }) => name).join(', ');

/**
 * The next membership change, or the obstacle that prevents it. Null if the members already match the hosts in
 * cluster.yaml.
 */
export function nextChange(now: Membership): Change | Obstacle | null {
  const change = unfiledMember(now) ?? clearing(now) ?? growing(now) ?? shrinking(now);
  if (change === null || change.type === 'obstacle' || change.type === 'retire') return change;
  const { voters, healthy } = afterChange(now, change);
  const needed = quorumsOf(voters.length).viewChange;
  if (voters.filter((voter) => healthy.includes(voter)).length >= needed) return change;
  const down = [...now.listed, ...now.departed].filter((node) => among(voters)(node) && !among(healthy)(node));
  return obstacle(
    `Changing ${change.node.name} would cost the quorum of ${needed} healthy voters. Start or repair ${namesOf(down)} first.`,
  );
}

function unfiledMember({ voters, standbys, listed, departed }: Membership): Obstacle | null {
  const filed = [...listed, ...departed].map(({ replica }) => replica);
  const replica = [...voters, ...standbys].find((each) => !filed.includes(each));
  if (replica === undefined) return null;
  return obstacle(
    `Replica ${replica} is a member, but the cluster's directory has no node-${replica}.yaml. ` +
      `Copy its configuration there and list its host, or run \`kimberlite member remove ${replica}\`.`,
  );
}

/**
 * The next change that removes a useless node: a non-voter whose host is no longer listed, or a member that has lost
 * its data. The latter leaves and then joins again. Unlike `kimberlite recover`, that is safe even if its old disk
 * comes back, which this command cannot rule out.
 */
function clearing({ voters, standbys, running, listed, departed }: Membership): Change | Obstacle | null {
  const isMember = among([...voters, ...standbys]);
  const idle = departed.find((node) => !among(voters)(node));
  if (idle !== undefined) return { type: isMember(idle) ? 'remove' : 'retire', node: idle };
  const lost = listed.find((node) => node.host === 'empty' && isMember(node));
  if (lost === undefined) return null;
  if (!among(running)(lost)) return { type: 'reset', node: lost };
  return obstacle(
    `${lost.name} has no data, but its replica ${lost.replica} is running. Check where \`ssh\` leads, or stop the old machine.`,
  );
}

/** Failed voters leave first, and the primary last. */
function nextToLeave({ departed, healthy, primary }: Membership): NamedReplica | undefined {
  const rank = ({ replica }: NamedReplica): number => Number(healthy.includes(replica)) + Number(replica === primary);
  return departed.toSorted((a, b) => rank(a) - rank(b))[0];
}

function growing(now: Membership): Change | null {
  const { voters, standbys, listed, waiting, healthy } = now;
  const joining = listed.filter((node) => node.host !== 'unreachable' && !among(voters)(node));
  const node = joining.find(among(standbys));
  if (node === undefined) return joining[0] === undefined ? null : { type: 'join', node: joining[0] };
  const leaving = nextToLeave(now);
  const isShort = voters.length < listed.length + waiting.length;
  if (leaving === undefined || (isShort && among(healthy)(leaving))) return { type: 'promote', node };
  return { type: 'replace', node: leaving, by: node };
}

function shrinking(now: Membership): Change | Obstacle | null {
  const { voters, listed, waiting, healthy } = now;
  const absent = listed.filter((each) => !among(voters)(each));
  if (absent.length > 0)
    return obstacle(`${namesOf(absent)} cannot join while unreachable. Start it, or list another host.`);
  const node = nextToLeave(now);
  if (node === undefined || voters.length <= listed.length + waiting.length) return null;
  const down = listed.filter((each) => !among(healthy)(each));
  if (down.length === 0 || !among(healthy)(node)) return { type: 'remove', node };
  return obstacle(
    `${node.name} stays a member until every listed host is healthy. Start, repair or replace ${namesOf(down)}.`,
  );
}

/** The state in which a change leaves the cluster if nothing fails. */
export function afterChange(now: Membership, change: Change): Membership {
  const { replica } = change.node;
  const without = (replicas: readonly number[]): number[] => replicas.filter((each) => each !== replica);
  switch (change.type) {
    case 'join': {
      const listed = now.listed.map((node) =>
        node.replica === replica ? { ...node, host: 'has-data' as const } : node,
      );
      return { ...now, listed, standbys: [...now.standbys, replica] };
    }
    case 'promote':
      // The primary promotes only a standby that has caught up.
      return {
        ...now,
        voters: [...now.voters, replica],
        standbys: without(now.standbys),
        healthy: [...now.healthy, replica],
      };
    case 'replace':
      return afterChange(afterChange(now, { type: 'promote', node: change.by }), { type: 'remove', node: change.node });
    case 'remove':
    case 'reset': {
      const { voters, standbys, running, healthy } = now;
      return {
        ...now,
        voters: without(voters),
        standbys: without(standbys),
        running: without(running),
        healthy: without(healthy),
      };
    }
    case 'retire': {
      const [name, ...waiting] = now.waiting;
      const listed = name === undefined ? now.listed : [...now.listed, { replica, name, host: 'empty' as const }];
      return { ...now, listed, waiting, departed: now.departed.filter((node) => node.replica !== replica) };
    }
    default:
      return unreachable(change);
  }
}

/** Every remaining change in order, up to the first obstacle. Each node needs at most three. */
export function remainingChanges(now: Membership): readonly (Change | Obstacle)[] {
  const change = nextChange(now);
  if (change === null) return [];
  return change.type === 'obstacle' ? [change] : [change, ...remainingChanges(afterChange(now, change))];
}
