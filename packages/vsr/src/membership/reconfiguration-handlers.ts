import { replicasMax } from '@kimberlite/base';
import { clockVerdict } from '../clock/agreement.ts';
import { isMember, isSoleVoter, isVoter } from '../core/role.ts';
import { isReachable, silenceMs } from '../failure-detection/reachability.ts';
import { addressBytesMax, type Group, type MemberChange, membersOf, quorumsOfGroup } from '../protocol/group.ts';
import { wantRound } from '../reads/state.ts';
import type { Replica } from '../replica.ts';
import { startPrepares } from '../replication/pipeline.ts';
import { whyNotServing } from '../requests/serving.ts';
import { hasEpochPrefix } from './epoch-prefix.ts';
import { isChanging, lowestIncarnation } from './state.ts';

// The primary validates each membership change. A refusal gives the reason and the fix. An accepted change becomes the
// last op of its epoch.

type Refused = { readonly ok: false; readonly reason: string; readonly again: boolean };
type Proposal = { readonly ok: true; readonly group: Group } | Refused;

const refuse = (reason: string): Refused => ({ ok: false, reason, again: false });
const refuseForNow = (reason: string): Refused => ({ ok: false, reason, again: true });

/** The most ops by which a replica may lag and still count as caught up. */
const lagMax = 256;

export function onChangeMembers<S>(r: Replica<S>, change: MemberChange, ticket: number, dryRun: boolean): void {
  const proposal = propose(r, change);
  if (!proposal.ok) {
    // The refusal may be because this primary is isolated. Start a read round, which would reveal that.
    wantRound(r);
    r.out.push({ type: 'members-changed', ticket, result: proposal });
    return;
  }
  const { group } = proposal;
  if (dryRun) {
    r.out.push({ type: 'members-changed', ticket, result: { ok: true, membership: { group, boundary: null } } });
    return;
  }
  r.members.changing = { ticket, op: null };
  r.members.queue = [...r.members.queue, { type: 'reconfigure', group }];
  startPrepares(r);
}

function propose<S>(r: Replica<S>, change: MemberChange): Proposal {
  const reason = whyNotServing(r);
  if (reason !== null) return refuseForNow(`this replica is not serving (${reason}); ask the primary`);
  if (isChanging(r)) return refuseForNow('another membership change is in progress; try again when it is done');
  switch (change.type) {
    case 'add':
      return add(r, change.replica, change.address);
    case 'promote':
      return promote(r, change.replica);
    case 'remove':
      return remove(r, change.replica);
    case 'replace':
      return replace(r, change.replica, change.by);
  }
}

/** Builds the next epoch's group. The current primary comes first so that it stays primary. */
function nextGroup<S>(r: Replica<S>, voters: readonly number[], standbys: readonly number[]): Group {
  const { epoch, incarnations, addresses } = r.group;
  const at = Math.max(0, voters.indexOf(r.self));
  return {
    epoch: epoch + 1,
    voters: [...voters.slice(at), ...voters.slice(0, at)],
    standbys: [...standbys].sort((a, b) => a - b),
    incarnations: incarnations.map((_, replica) => lowestIncarnation(r, replica)),
    addresses,
  };
}

function add<S>(r: Replica<S>, replica: number, address: string): Proposal {
  if (isMember(r, replica)) {
    return refuse(
      `replica ${replica} is already a member; if its machine was lost, run \`kimberlite recover\` on the new one`,
    );
  }
  if (!Number.isInteger(replica) || replica < 0 || replica >= replicasMax) {
    return refuse(`replica id ${replica} is invalid; use an integer from 0 to ${replicasMax - 1}`);
  }
  if (address.length === 0 || address.length > addressBytesMax)
    return refuse(`the peer address has ${address.length} characters; give one with 1 to ${addressBytesMax}`);
  if (membersOf(r.group).some((other) => r.group.addresses[other] === address)) {
    return refuse(`another member has the address ${address}; choose a different one`);
  }
  const group = nextGroup(r, r.group.voters, [...r.group.standbys, replica]);
  // A new incarnation fences any machine that had this id before.
  const incarnations = group.incarnations.map((lowest, i) => (i === replica ? lowest + 1 : lowest));
  const addresses = group.addresses.map((known, i) => (i === replica ? address : known));
  return checkAvailability(r, { ...group, incarnations, addresses });
}

/** Why the standby cannot become a voter, or null if it can. */
function whyNotReady<S>(r: Replica<S>, replica: number): Refused | null {
  if (!r.group.standbys.includes(replica)) {
    return refuse(
      `replica ${replica} is not a standby; check \`kimberlite member list\`, or add it with \`kimberlite member add\``,
    );
  }
  const heard = r.members.heard.get(replica);
  if (heard === undefined || r.now - heard.atUs > silenceMs * 1000) {
    return refuseForNow(`replica ${replica} has not responded for ${silenceMs / 1000} s; start its node first`);
  }
  if (heard.applied + lagMax >= r.commit && heard.applied > 0) return null;
  return refuseForNow(
    `replica ${replica} has not caught up: it is at op ${heard.applied} of ${r.commit}; try again later`,
  );
}

function promote<S>(r: Replica<S>, replica: number): Proposal {
  const { voters, standbys } = r.group;
  if (isVoter(r, replica)) return refuse(`replica ${replica} is already a voter`);
  const refused = whyNotReady(r, replica);
  if (refused !== null) return refused;
  return checkAvailability(
    r,
    nextGroup(
      r,
      [...voters, replica],
      standbys.filter((other) => other !== replica),
    ),
  );
}

/** The steps that an operator must take before removing this primary. */
const whyPrimaryCannotLeave = <S>(r: Replica<S>): string =>
  isSoleVoter(r)
    ? `replica ${r.self} is the only voter; run \`kimberlite member promote\` for another replica, then \`kimberlite transfer\``
    : `replica ${r.self} is the primary; run \`kimberlite transfer\` first`;

function remove<S>(r: Replica<S>, replica: number): Proposal {
  const { voters, standbys } = r.group;
  if (!isMember(r, replica))
    return refuse(`replica ${replica} is not a member of the cluster; check \`kimberlite member list\``);
  if (!isVoter(r, replica)) {
    return checkAvailability(
      r,
      nextGroup(
        r,
        voters,
        standbys.filter((other) => other !== replica),
      ),
    );
  }
  if (replica === r.self) return refuse(whyPrimaryCannotLeave(r));
  return checkAvailability(
    r,
    nextGroup(
      r,
      voters.filter((other) => other !== replica),
      standbys,
    ),
  );
}

function replace<S>(r: Replica<S>, replica: number, by: number): Proposal {
  const { voters, standbys } = r.group;
  if (!isVoter(r, replica))
    return refuse(
      `replica ${replica} is not a voter, so a standby cannot replace it; check \`kimberlite member list\``,
    );
  if (replica === r.self) return refuse(whyPrimaryCannotLeave(r));
  const refused = whyNotReady(r, by);
  if (refused !== null) return refused;
  const without = standbys.filter((other) => other !== by);
  return checkAvailability(
    r,
    nextGroup(
      r,
      voters.map((other) => (other === replica ? by : other)),
      without,
    ),
  );
}

const isDamaged = <S>(r: Replica<S>): boolean =>
  r.repair.damaged.size > 0 ||
  r.repair.scrub.prepares.size > 0 ||
  r.checkpointing.damaged.size > 0 ||
  !hasEpochPrefix(r);

/** Whether the replica could soon send acks in the next epoch, which requires all earlier ops. */
function hasCaughtUp<S>(r: Replica<S>, replica: number): boolean {
  if (replica === r.self) return !r.wal.diskFull;
  const applied = r.members.heard.get(replica)?.applied ?? 0;
  return applied + lagMax >= r.commit && (applied > 0 || r.commit === 0);
}

/**
 * Requires the reachable voters to form every kind of quorum, or the next epoch could never start. This applies even if
 * the voters do not change: two of four can commit, but a new epoch needs three.
 */
function checkAvailability<S>(r: Replica<S>, group: Group): Proposal {
  const { replication, viewChange } = quorumsOfGroup(group);
  const silent = group.voters.filter((replica) => !isReachable(r, replica));
  if (group.voters.length === 1 && !isSoleVoter(r) && isDamaged(r)) {
    return refuseForNow(
      'the only remaining voter has damaged or missing data; try again when it has been repaired from its peers',
    );
  }
  const needed = Math.max(replication, viewChange);
  if (group.voters.length - silent.length < needed) {
    return refuseForNow(
      `the new group needs ${needed} of ${group.voters.length} voters, but replica ${silent.join(', ')} is unreachable; ` +
        'start, recover or replace it first',
    );
  }
  // Without clock agreement the new group could prepare nothing, not even a change that reverts this one.
  if (clockVerdict(r, group).type !== 'agreed') {
    return refuseForNow(
      'the clocks of the new group do not agree yet, so it could not accept writes; if this persists, ' +
        'find the wrong clock with `kimberlite status` and correct it',
    );
  }
  const behind = group.voters.filter((replica) => !silent.includes(replica) && !hasCaughtUp(r, replica));
  if (group.voters.length - silent.length - behind.length >= replication) return { ok: true, group };
  return refuseForNow(
    `writes would wait for replica ${behind.join(', ')}, which has not caught up, has diverged, or has a full disk; check \`kimberlite status\``,
  );
}
