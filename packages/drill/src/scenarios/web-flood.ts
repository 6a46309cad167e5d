import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { formatSize } from '@kimberlite/base/internal';
import { answering, awaitSign, highestView, newestVersionInForce, newProcesses } from '../evidence.ts';
import { primaryLast, roll } from './restarts.ts';
import { repeat, type RiggedInject, type RiggedStage } from './rigged.ts';
import { signInOf } from './web-flood-sign-in.ts';
import { deploy, holdMail, mailed, residentBytesMax, tenants } from './web-flood-site.ts';
import { Users } from './web-flood-users.ts';
import { Visitors } from './web-flood-visitors.ts';

/** What a round has shown. */
export interface Flooded {
  readonly failures: readonly string[];
  /** `orders` has the ids of the acknowledged orders. `mails` has an order's id for each run of the `mail` action. */
  readonly orders: readonly number[];
  readonly mails: readonly number[];
  /** The number of view changes before the primary was stopped, and from then on. */
  readonly viewChanges: { readonly before: number; readonly after: number };
  readonly endedProcesses: number;
  /** The peak resident memory of each node, or 0 if it never answered. */
  readonly residentBytes: readonly number[];
  /**
   * The answers of running nodes to anonymous visitors that were neither the expected answer nor an overload refusal.
   */
  readonly wrongAnswers: readonly string[];
}

const sampleMs = 500;
const logPollMs = 100;

export function judgeFlood(flooded: Flooded): string[] {
  const { failures, wrongAnswers, orders, mails, viewChanges, endedProcesses, residentBytes } = flooded;
  const mostBytes = Math.max(...residentBytes);
  const ran = new Set(mails);
  const missing = orders.filter((id) => !ran.has(id)).length;
  const { before, after } = viewChanges;
  return [
    failures.length > 0 && `${failures.length} request(s) of users failed, first ${failures[0]}`,
    wrongAnswers.length > 0 && `visitors got ${wrongAnswers.length} wrong answer(s), first ${wrongAnswers[0]}`,
    mails.length > ran.size && `started actions ran again ${mails.length - ran.size} time(s)`,
    missing > 0 && `${missing} started action(s) never ran`,
    before > 0 && `the view changed ${before} time(s) before the primary's restart`,
    after > 1 && `the view changed ${after} times with the primary's restart`,
    endedProcesses > 0 && `a process of the routes ended ${endedProcesses} time(s)`,
    residentBytes.includes(0) && `node ${residentBytes.indexOf(0)} never reported its memory`,
    mostBytes > residentBytesMax && `a node took ${formatSize(mostBytes)} (limit ${formatSize(residentBytesMax)})`,
  ].filter((problem) => problem !== false);
}

/** Creates the tenants, and returns a user's token for each. */
async function signUp({ rig }: RiggedStage): Promise<string[]> {
  const db = await rig.connect();
  for (const tenantId of tenants) {
    await db.createTenant({ tenantId, name: `shop ${tenantId}` });
    await db.tenant(tenantId).createTable('orders', { columns: { id: 'int' }, primaryKey: ['id'] });
  }
  return Promise.all(tenants.map((id) => rig.cluster.token('--role', 'call', '--tenant', `${id}`, '--subject', 'ada')));
}

/** Waits until the users and every kind of visitor have had further answers. */
async function awaitTraffic(stage: RiggedStage, visitors: Visitors, users: Users): Promise<void> {
  const counts = () => Object.entries({ 'requests of users': users.requests, ...visitors.counts() });
  for (const [place, [kind, before]] of counts().entries())
    await awaitSign(stage, `answers to ${kind}`, async () => (counts()[place]?.[1] === before ? undefined : true));
}

async function restart(stage: RiggedStage, users: Users, replica: number): Promise<void> {
  users.restarting = replica;
  await roll(stage, [replica], stage.rig.bin);
  users.restarting = null;
}

/**
 * Restarts the primary while it runs an action, which the users' short actions do not ensure on a slow host. The action
 * ends only when the primary logs that it waits, so it runs again if the primary hands over without waiting.
 */
async function restartDuringAction(stage: RiggedStage, users: Users, primary: number, token: string): Promise<void> {
  const { rig } = stage;
  const id = rig.nextRowId();
  const release = holdMail(rig, id);
  if (await users.order(primary, token, id))
    await awaitSign(stage, 'the held action to start', async () => mailed(rig).includes(id) || undefined);
  const log = (): string => readFileSync(rig.cluster.member(primary).logFile, 'utf8');
  const logged = log().length;
  const stopLooking = repeat(rig, 1, async () => {
    if (log().includes('waiting for started actions to finish', logged)) release();
    await sleep(logPollMs);
  });
  await restart(stage, users, primary).finally(stopLooking).finally(release);
}

/** Visitors flood the nodes while signed-in users work, through a deploy and a rolling restart. */
export const webFlood: RiggedInject = async (stage) => {
  const { rig } = stage;
  const { cluster } = rig;
  await newestVersionInForce(stage);
  const tokens = await signUp(stage);
  const signIn = await signInOf(rig.bin);
  if (signIn !== null) await (await rig.connect()).tenant(tenants[0]).migrate(signIn.tables);
  const users = new Users(rig);
  const visitors = new Visitors(() => users.restarting, signIn !== null);
  const before = await answering(stage);
  const at = performance.now();
  const residentBytes = before.map(() => 0);
  const sample = async (time: number): Promise<void> => {
    const replica = time % before.length;
    const bytes = await cluster.metric(replica, 'process_resident_memory_bytes');
    residentBytes[replica] = Math.max(residentBytes[replica] ?? 0, bytes);
    await sleep(sampleMs / before.length);
  };
  const stops = signIn === null ? [] : [await users.startSignIns()];
  stops.push(users.start(tokens), visitors.start(rig), repeat(rig, before.length, sample));

  await awaitTraffic(stage, visitors, users);
  const release = Date.now();
  await deploy(rig, release);
  const isDeployed = (): boolean => before.every(({ replica }) => users.releases.get(replica) === release);
  await awaitSign(stage, 'the deploy', async () => isDeployed() || users.failures.length > 0 || undefined);
  const replicas = await primaryLast(stage);
  let lastView = 0;
  for (const replica of replicas) {
    await awaitTraffic(stage, visitors, users);
    lastView = highestView(await answering(stage));
    if (replica === replicas.at(-1)) await restartDuringAction(stage, users, replica, tokens[0] ?? '');
    else await restart(stage, users, replica);
  }
  await awaitTraffic(stage, visitors, users);
  await Promise.all(stops.map((stop) => stop()));

  const db = await rig.connect();
  for (const tenantId of tenants) {
    const pending = () => db.tenant(tenantId).table('$actions').query({ limit: 1 });
    await awaitSign(stage, 'the started actions to end', async () => (await pending()).rows.length === 0 || undefined);
    await db.deleteTenant(tenantId);
  }
  const viewChanges = { before: lastView - highestView(before), after: highestView(await answering(stage)) - lastView };
  const logs = cluster.members.map(({ logFile }) => readFileSync(logFile, 'utf8')).join('');
  const endedProcesses = logs.split('the process of the actions has ended').length - 1;
  const { failures, orders, requests, moves, longestMs } = users;
  const problems = judgeFlood({
    failures,
    wrongAnswers: visitors.wrongAnswers,
    orders,
    mails: mailed(rig),
    viewChanges,
    endedProcesses,
    residentBytes,
  });
  const visits = Object.entries(visitors.counts()).map(([kind, count]) => `${count} ${kind}`);
  const found = [
    `beside ${visits.join(', ')} and a deploy, users made ${requests} requests and started ${orders.length} actions`,
    `${moves} moved to another node, and the longest took ${Math.ceil(longestMs)} ms`,
    signIn === null
      ? 'sign-in was left out: install better-auth 1.7 beside Kimberlite'
      : `${users.signIns} sign-ins succeeded`,
    `a node took at most ${formatSize(Math.max(...residentBytes))}`,
    `view changes: ${viewChanges.before + viewChanges.after}`,
  ].join('; ');
  if (problems.length > 0) throw new Error([...problems, found].join('; '));
  const evidence = async () => `${found}; ${await newProcesses(stage, before, replicas)}`;
  return { replicas, at, repair: async () => {}, evidence };
};
