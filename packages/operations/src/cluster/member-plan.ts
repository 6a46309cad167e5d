import { unreachable } from '@kimberlite/base';
import { type StatusDocument, UsageFailure } from '@kimberlite/tooling';
import { type Change, type Membership, nextChange, remainingChanges } from '../member/changes.ts';
import { knownHostAt } from './known-hosts.ts';
import { applyChange, awaitStatus, isRunning, rebuild } from './member-steps.ts';
import type { Observation, Remainder, Step } from './model.ts';
import { dataDirOf } from './node-files.ts';
import { troubleOf, votersOf } from './quorum.ts';
import { returnedHostSteps } from './removed-hosts.ts';
import type { Session } from './session.ts';

/**
 * How long to wait until the membership is known. It covers the view change that an interrupted change of members
 * leaves behind.
 */
const settleMsMax = 10_000;

/**
 * The current and the wanted members, for planning a change. Null unless the cluster can commit, because only then are
 * the members in `status` known to be current.
 */
function membershipOf(
  { members, newcomers, departed, directory }: Observation,
  status: StatusDocument | null,
): Membership | null {
  if (status === null || status.primary === null || !status.canCommit) return null;
  const [group, voters] = [status.replicas.map(({ replica }) => replica), votersOf(status)];
  return {
    voters,
    standbys: group.filter((replica) => !voters.includes(replica)),
    primary: status.primary,
    running: group.filter((replica) => isRunning(status, replica)),
    healthy: group.filter((replica) => troubleOf(status, replica) === null),
    listed: members.map(({ replica, name, facts }) => {
      return { replica, name, host: facts === null ? 'unreachable' : facts.hasData ? 'has-data' : 'empty' };
    }),
    waiting: newcomers.map(({ name }) => name),
    departed: departed.map(({ replica, address }) => ({ replica, name: knownHostAt(directory, address).ssh })),
  };
}

function titleOf(change: Change): string {
  const { name, replica } = change.node;
  switch (change.type) {
    case 'join':
      return `${name}: join as standby ${replica}, and copy the data`;
    case 'promote':
      return `${name}: become a voter`;
    case 'replace':
      return `${change.by.name}: replace ${name} as a voter`;
    case 'remove':
      return `${name}: leave the cluster`;
    case 'reset':
      return `${name}: remove the lost replica ${replica}`;
    case 'retire':
      return `${name}: stop the services, delete the secrets, and keep the data`;
    default:
      return unreachable(change);
  }
}

function isDrastic({ reached }: Observation, { type, node }: Change): boolean {
  if (type !== 'join') return type !== 'promote';
  // A host that joins has its data set aside, also that of a replica which it ran earlier.
  return reached.some(
    ({ replica, facts, config }) =>
      replica === node.replica && (facts.hasData || dataDirOf(facts.config ?? config) !== dataDirOf(config)),
  );
}

const stepOf = (session: Session, change: Change): Step => ({
  stage: 'members',
  title: titleOf(change),
  replans: true,
  isDrastic: isDrastic(session.observation, change),
  apply: () => applyChange(session, change),
});

function rebuildSteps(session: Session, wanted: string): readonly Step[] {
  const { reached, isNew } = session.observation;
  const member = reached.find(({ name, address }) => name === wanted || address === wanted);
  if (member === undefined || isNew) {
    const names = isNew ? '' : reached.map(({ name }) => name).join(', ');
    throw new UsageFailure(`--rebuild must name a reachable member (${names || 'there is none'}), not "${wanted}".`);
  }
  const title = `${member.name}: stop the node and set its data aside`;
  return [
    // Use the early stage `create`, so that this runs before any step that would try to start the node.
    { stage: 'create', title, replans: true, isDrastic: true, apply: () => rebuild(session, member) },
    ...(['reset', 'join', 'promote'] as const).map((type) => stepOf(session, { type, node: member })),
  ];
}

/** What keeps every change of members from being planned. */
function blockersOf({ reached, newcomers, status }: Observation): readonly Remainder[] {
  const voters = status === null ? [] : votersOf(status);
  const unmounted = reached.filter(
    ({ facts, replica }) => voters.includes(replica) && !facts.hasData && facts.record !== null,
  );
  return [
    ...newcomers
      .filter(({ facts }) => facts === null)
      .map(({ name }) => `The members stay as they are until the new host ${name} answers. Check its name.`),
    ...unmounted.map(
      ({ name, config }) =>
        `${name} has no data in ${dataDirOf(config)}. Check that its volume is mounted. If the data is lost, add \`--rebuild ${name}\`.`,
    ),
  ].map((remains) => ({ remains }));
}

function isUnchanged({ members, newcomers, departed, status }: Observation): boolean {
  const isVoter = (replica: number): boolean => status === null || votersOf(status).includes(replica);
  return (
    newcomers.length + departed.length === 0 &&
    members.every(({ replica, facts }) => isVoter(replica) && facts?.hasData !== false)
  );
}

async function changeItems(session: Session): Promise<readonly (Step | Remainder)[]> {
  const { observation, messages } = session;
  const blockers = blockersOf(observation);
  if (blockers.length > 0 || isUnchanged(observation)) return blockers;
  const isClear = (status: StatusDocument | null): boolean => {
    const membership = membershipOf(observation, status);
    return membership !== null && nextChange(membership)?.type !== 'obstacle';
  };
  const status = isClear(observation.status) ? observation.status : await awaitStatus(session, settleMsMax, isClear);
  const now = membershipOf(observation, status);
  if (now === null) {
    const fix = 'Start a majority of the old hosts. If their data is lost, run `kimberlite cluster restore`.';
    return [{ remains: `The members cannot change while writes do not commit. ${fix}` }];
  }
  const { domain, hosts } = observation.spec;
  if (domain !== undefined && now.departed.length > 0)
    messages.warn(
      `warning: removed hosts stop serving ${domain.join(', ')}. Point the DNS records at ${hosts.map(({ ssh }) => ssh).join(', ')}.`,
    );
  return remainingChanges(now).map((change) =>
    change.type === 'obstacle' ? { remains: change.reason } : stepOf(session, change),
  );
}

/** The steps that make the listed hosts the members. Only the first runs, and then the cluster is observed again. */
export async function memberItems(session: Session): Promise<readonly (Step | Remainder)[]> {
  const { isNew, requests } = session.observation;
  if (requests.rebuild !== undefined) return rebuildSteps(session, requests.rebuild);
  return isNew ? [] : [...(await returnedHostSteps(session)), ...(await changeItems(session))];
}
