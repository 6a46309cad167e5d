import { posix } from 'node:path';
import { assert, unreachable } from '@kimberlite/base';
import { fail, pollUntil, type StatusDocument } from '@kimberlite/tooling';
import { asUser, kimberlite, layout, runChecked, script } from '../hosts/index.ts';
import type { Change, NamedReplica } from '../member/changes.ts';
import { askPrimary } from '../operate.ts';
import { setDataAside } from './data-directory.ts';
import type { MemberState } from './model.ts';
import { dataDirOf } from './node-files.ts';
import { mayStop, rowOf, troubleOf, votersOf } from './quorum.ts';
import { retire } from './removed-hosts.ts';
import type { Session } from './session.ts';
import { forgetNode, stopUnits } from './vacate.ts';

const { user, unit, configDirectory } = layout.node;

const pollMs = 250;
/**
 * How long to retry a membership change that the primary refuses for a temporary reason, as `kimberlite member` does.
 */
const changeMsMax = 60_000;
/**
 * How long the cluster may take to settle after a change of members. An epoch starts with a view change, and its
 * backups count as healthy only after the next heartbeats.
 */
const settleMsMax = 20_000;

/**
 * Polls the cluster's status until it passes `test`. After `msMax`, returns the latest status even if it fails the
 * test.
 */
export async function awaitStatus(
  session: Session,
  msMax: number,
  test: (status: StatusDocument) => boolean,
): Promise<StatusDocument | null> {
  const timing = { timeoutMs: msMax, everyMs: pollMs, clock: session.observer.ports };
  return pollUntil(
    () => session.status(),
    (status) => status !== null && test(status),
    timing,
  );
}

export const isRunning = (status: StatusDocument, replica: number): boolean =>
  rowOf(status, replica) !== undefined || rowOf(status, status.primary)?.health?.contacts.includes(replica) === true;

const isMember = (status: StatusDocument, replica: number): boolean =>
  status.replicas.some((row) => row.replica === replica);

/**
 * Asks the primary for a membership change, and repeats the request until the status shows the change, because a reply
 * can be lost. The primary checks the quorum for each request.
 */
async function changeGroup(
  session: Session,
  { replica, name }: NamedReplica,
  action: string,
  isDone: (status: StatusDocument) => boolean,
): Promise<void> {
  const { ports } = session.observer;
  const before = session.observation.status;
  const hasSettled = (status: StatusDocument): boolean =>
    status.canCommit &&
    votersOf(status).every((voter) => troubleOf(status, voter) === null || troubleOf(before, voter) !== null);
  let reason = 'no node answers';
  for (const untilMs = ports.nowMs() + changeMsMax; ports.nowMs() < untilMs; await ports.pause(pollMs)) {
    const status = await awaitStatus(session, settleMsMax, hasSettled);
    if (status === null) continue;
    if (isDone(status)) return;
    // If the change concerns the primary, transfer its role first, because a primary cannot remove itself.
    const route = status.primary === replica ? '/transfer' : `/members/${replica}/${action}`;
    const answer = await askPrimary(await session.endpoints(), route);
    if (answer['ok'] === true) await awaitStatus(session, settleMsMax, ({ view }) => view > status.view);
    reason = String(answer['reason'] ?? 'the new group has not started');
  }
  throw fail(
    'NotChanged',
    `Could not change the membership of ${name}: ${reason}.`,
    'Look at `kimberlite status`, and run the command again.',
  );
}

/** Stops the host's node, and sets aside the data of its former replica and of the one that it is to run. */
async function vacate({ messages }: Session, { host, facts, config }: MemberState): Promise<void> {
  await stopUnits(host, unit);
  if (facts.config !== null && dataDirOf(facts.config) !== dataDirOf(config))
    await setDataAside(host, dataDirOf(facts.config), messages);
  await setDataAside(host, dataDirOf(config), messages);
}

/** Turns a member's host into an empty one, which the next plan lets join. */
export async function rebuild(session: Session, member: MemberState): Promise<void> {
  const { name, replica, host } = member;
  if (!mayStop(await awaitStatus(session, settleMsMax, (status) => mayStop(status, replica)), replica)) {
    const fix = 'Start or repair them first; see `kimberlite status`.';
    throw fail('QuorumAtRisk', `${name} keeps its data, because the other nodes form no healthy quorum.`, fix);
  }
  await vacate(session, member);
  await forgetNode(host);
  await awaitStatus(session, settleMsMax, (status) => !isRunning(status, replica));
}

const withLogin = `
IFS= read -r KIMBERLITE_TOKEN
export KIMBERLITE_TOKEN KIMBERLITE_CA="$1"
shift
exec "$@"`;

async function join(session: Session, member: MemberState): Promise<void> {
  const { host, facts, config } = member;
  const { build } = session.observation;
  await vacate(session, member);
  await session.installNode(member);
  const status = await session.status();
  const urls = status?.replicas.flatMap(({ reachable, endpoint }) => (reachable && endpoint) || []) ?? [];
  const add = kimberlite(
    { node: facts.nodePath, build: build.id },
    'member',
    'add',
    '--config',
    layout.node.config,
    '--endpoints',
    urls.join(),
  );
  const ca = posix.resolve(configDirectory, String(config['tlsCa']));
  const options = { input: `${(await session.endpoints()).token?.() ?? ''}\n`, timeoutMs: 3 * changeMsMax };
  await session.observer.ports.control(host).createData(dataDirOf(config), async (staged) => {
    await runChecked(
      host,
      'join the cluster',
      asUser(user, script(withLogin, ca, ...add, '--data-dir', staged)),
      options,
    );
  });
  await session.startNode(member);
}

function ofReplica<Node extends { readonly replica: number }>(nodes: readonly Node[], { replica }: NamedReplica): Node {
  const node = nodes.find((each) => each.replica === replica);
  assert(node !== undefined, 'the first change of a plan concerns an observed node');
  return node;
}

/** Waits until a standby is healthy. After an interrupted command, it may still be copying the data. */
async function awaitStandby(session: Session, node: NamedReplica): Promise<void> {
  const { status, reached } = session.observation;
  if (troubleOf(status, node.replica) !== null) await session.startNode(ofReplica(reached, node));
}

export async function applyChange(session: Session, change: Change): Promise<void> {
  const { node } = change;
  const { reached, departed } = session.observation;
  const hasLeft = (status: StatusDocument): boolean => !isMember(status, node.replica);
  switch (change.type) {
    case 'join':
      return join(session, ofReplica(reached, node));
    case 'promote':
      await awaitStandby(session, node);
      return changeGroup(session, node, 'promote', (status) => votersOf(status).includes(node.replica));
    case 'replace':
      await awaitStandby(session, change.by);
      return changeGroup(session, node, `hand-over?to=${change.by.replica}`, hasLeft);
    case 'remove':
    case 'reset':
      return changeGroup(session, node, 'remove', hasLeft);
    case 'retire':
      return retire(session, ofReplica(departed, node));
    default:
      return unreachable(change);
  }
}
