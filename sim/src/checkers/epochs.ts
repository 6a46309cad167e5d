import { formatView, type PrepareHeader } from '@kimberlite/base';
import { epochOf, type Group, type Membership, type Message, quorumsOf, systemOpIn } from '@kimberlite/vsr';
import { type Checker, describeHeader, type Fail, type World } from './checker.ts';
import type { Commits } from './commits.ts';
import type { Groups } from './groups.ts';
import type { Disks } from './durable-bytes.ts';
import type { KnownPrepare, Prepares } from './prepares.ts';

const describeGroup = ({ epoch, voters, standbys }: Group): string =>
  `epoch ${epoch}, voters ${voters.join(' ')}, standbys ${standbys.join(' ') || 'none'}`;

/** The group that a prepare creates, if it is the last op of its epoch. */
function groupMadeBy({ header, bytes }: KnownPrepare): Group | null {
  const system = bytes === null ? null : systemOpIn({ header, bytes });
  return system?.type === 'reconfigure' ? system.group : null;
}

/**
 * Checks reconfiguration (Viewstamped Replication Revisited, section 7) against the disks and the sent messages.
 * - An epoch has the same group on every disk, created by one op that a quorum of the previous group committed.
 * - Nothing is prepared in an epoch after its last op.
 * - After the first epoch, a primary sends only once a view-change quorum of its group has entered its view.
 * - Only voters acknowledge, vote and send do_view_change.
 * - A replica acknowledges nothing until it has every op from before its epoch, because removed replicas may stop.
 */
export function epochs(
  world: World,
  { groups, disks, prepares, commits }: { groups: Groups; disks: Disks; prepares: Prepares; commits: Commits },
  fail: Fail,
): Checker {
  /** By replica: the highest synced view. It carries over to a replacement. */
  const views: number[] = [];
  /** Views that a view-change quorum has entered. */
  const begun = new Set<number>();
  /** By replica: the epochs for which it was seen to have all earlier ops. */
  const completeEpochs: Set<number>[] = [];
  /** By prepare id: the group that the prepare creates. */
  const reconfigurations = new Map<string, Group>();

  groups.onNew((replica, { group, boundary }: Membership) => {
    const what = `replica ${replica} is in ${describeGroup(group)}`;
    if (boundary === null) return fail('epochs', `${what}, which no op created`);
    commits.claim(boundary.op, () => `${what}, made by op ${boundary.op}`);
    const committed = commits.at(boundary.op);
    if (committed !== undefined && committed.id !== boundary.id) {
      return fail('epochs', `${what}, made by ${describeHeader(boundary)}; op ${boundary.op} is ${committed.id}`);
    }
    const made = reconfigurations.get(boundary.id);
    if (made !== undefined && describeGroup(made) === describeGroup(group)) return;
    fail('epochs', `${what}, and op ${boundary.op} makes ${made === undefined ? 'none' : describeGroup(made)}`);
  });
  groups.onConflict((replica, { view, membership }) => {
    const group = membership === null ? 'of epoch 0' : describeGroup(membership.group);
    const known = describeGroup(groups.of(view));
    fail('epochs', `replica ${replica} is in ${formatView(view)} with the group ${group}; others have ${known}`);
  });

  const checkAfterLastOp = (last: PrepareHeader, group: Group, next: PrepareHeader): void => {
    if (epochOf(next.view) >= group.epoch) return;
    fail('epochs', `${describeHeader(next)} is prepared after the last op of its epoch, ${describeHeader(last)}`);
  };
  prepares.onNew((known) => {
    const { id, parent } = known.header;
    const group = groupMadeBy(known);
    if (group !== null) {
      reconfigurations.set(id, group);
      for (const next of prepares.after(id)) checkAfterLastOp(known.header, group, next.header);
    }
    const before = reconfigurations.get(parent);
    const last = prepares.get(parent);
    if (before !== undefined && last !== undefined) checkAfterLastOp(last.header, before, known.header);
  });

  /** After the first epoch, a view is served only once a view-change quorum has entered it. */
  const checkBegun = (replica: number, view: number, type: string): void => {
    if (epochOf(view) === 0 || begun.has(view)) return;
    const voters = groups.votersOf(view);
    const entered = voters.filter((voter) => (views[voter] ?? 0) >= view).length;
    if (entered >= quorumsOf(voters.length).viewChange) begun.add(view);
    else
      fail(
        'epochs',
        `replica ${replica} sends ${type} of ${formatView(view)}, but only ${entered} of its voters have entered it`,
      );
  };

  /** Checks that the replica's disk holds every op up to the start of the view's epoch. */
  const checkHasEarlierOps = (replica: number, view: number): void => {
    const boundary = groups.boundaryOf(view);
    const seen = (completeEpochs[replica] ??= new Set());
    if (boundary === null || seen.has(epochOf(view))) return;
    seen.add(epochOf(view));
    const covered = world.superblock(replica).checkpoint;
    for (let op = boundary.op; op > covered; op--) {
      const id = commits.at(op)?.id;
      const bytes = (id === undefined ? undefined : prepares.get(id))?.bytes ?? null;
      const found = bytes === null ? 'synced' : disks.lookUp(replica, op, bytes);
      if (found === 'synced' || found === 'damaged') continue;
      return fail(
        'epochs',
        `replica ${replica} acknowledges ops of ${formatView(view)} without op ${op} from before the epoch; found: ${found}`,
      );
    }
  };

  const checkVoter = (replica: number, view: number, type: string): void => {
    if (groups.votersOf(view).includes(replica)) return;
    fail('epochs', `replica ${replica} sends ${type} of ${formatView(view)}, but is not a voter in it`);
  };

  return {
    name: 'epochs',
    wiped: (replica) => void completeEpochs[replica]?.clear(),
    superblockSynced: (replica, { view }) => {
      views[replica] = Math.max(views[replica] ?? 0, view);
    },
    sentTypes: ['prepare', 'heartbeat', 'start-view', 'prepare-ok', 'start-view-change', 'do-view-change'],
    sent: (replica, message: Message) => {
      switch (message.type) {
        case 'prepare':
        case 'heartbeat':
        case 'start-view':
          return checkBegun(replica, message.view, message.type);
        case 'prepare-ok':
          checkVoter(replica, message.view, message.type);
          return checkHasEarlierOps(replica, message.view);
        case 'start-view-change':
        case 'do-view-change':
          return checkVoter(replica, message.view, message.type);
        default:
          return;
      }
    },
  };
}
