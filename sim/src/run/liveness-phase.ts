import { defaultTiming } from '@kimberlite/client';
import { membersOf } from '@kimberlite/vsr';
import { outdatedPresence } from '../checkers/presence.ts';
import type { LiveClient } from '../clients/live-client.ts';
import { rudeClientNumber } from '../clients/misbehaving-clients.ts';
import { endpointOf } from '../clients/session-links.ts';
import type { WatchDriver } from '../clients/watch-driver.ts';
import type { Watcher } from '../clients/watcher.ts';
import { awaitsTimer } from '../workloads/deliveries.ts';
import { programTenants } from '../workloads/programs.ts';
import { projectTenant } from '../workloads/project-schema.ts';
import { simTenant } from '../workloads/workload.ts';
import { ClusterHealth } from './cluster-health.ts';
import type { Harness } from './harness.ts';
import { reportStall } from './stall.ts';

/** Calls that must be answered after the faults have stopped. */
const recoveredCallsMin = 20;
/** The load continues this long after recovery, and all of it must be answered. */
const settledSeconds = 0.5;
/**
 * The time a client may need to reach the recovered cluster. Its connection may have died silently as the faults ended:
 * the SDK detects that after `deadLinkMs`, and reconnects within half a second.
 */
const reconnectUs = (defaultTiming.deadLinkMs + 500) * 1000;
/** The longest that a plain client stays with a broken replica that believes it is the primary. */
const brokenPrimaryUs = 1_400_000;
/** Misbehaving clients disconnect within this time. */
const rudeSecondsMax = 2;
/** Messages per second between two replicas of an idle cluster: heartbeats, their answers and pings. */
const idleMessagesPerPairMax = 150;

/** Checks that the cluster recovers once a quorum is healthy, then passes the final states to the checkers. */
export function runLivenessPhase(harness: Harness): void {
  const { cluster, plan, workload } = harness;
  const health = new ClusterHealth(cluster, plan);
  const isOver = (): boolean => cluster.failure !== null || harness.stopped;
  recover(harness, health);
  if (!isOver() && plan.finalBlackout) blackout(harness, health);
  if (!isOver()) expectWatched(harness, health);
  if (!isOver()) expectLiveResults(harness, health);
  if (!isOver()) expectPresence(harness, health);
  if (!isOver()) expectIdle(harness, health);
  if (cluster.failure !== null) return;
  // A cluster that has stopped permanently is judged only by what its clients saw.
  cluster.notifyEnded({ history: workload.history, replicas: harness.stopped ? [] : health.healthy });
}

/** Calls must be answered again, every call must end, and the replicas must converge. */
function recover(harness: Harness, health: ClusterHealth): void {
  const { workload, cluster } = harness;
  const { patienceSeconds } = harness.plan;
  const before = workload.history.answered;
  // Some memory corruption shows only when replicas compare state hashes, so the load continues until it is gone.
  const isClean = (): boolean => health.healthy.every(({ self }) => !cluster.flips.isThere(self));
  const answered = (): boolean => workload.history.answered >= before + recoveredCallsMin;
  const enough = (): boolean => (answered() && isClean()) || workload.exhausted;
  if (!harness.within(patienceSeconds, enough)) {
    const lately = cluster.scheduler.nowUs - (patienceSeconds / 2) * 1_000_000;
    // Too few answers are the fault of the cluster only if a client was waiting.
    if (answered() || workload.history.isWaitedFor(lately)) {
      return reportStall(harness, 'no calls are answered after the faults stopped');
    }
    // Fail for too few calls only if the plan has a minimum. A shrunk run has none, so that it passes once its bug is
    // fixed.
    if (harness.plan.acknowledgedMin > 0) {
      return cluster.fail('hollow', 'the clients make too few calls after the faults stopped');
    }
  }
  const settledUs = cluster.scheduler.nowUs;
  harness.within(settledSeconds, () => false);
  workload.running = false;
  const ended = (): boolean => harness.clients.every((client) => client.inFlight === 0);
  if (!harness.within(patienceSeconds, ended)) return reportStall(harness, `${workload.open} calls never complete`);
  for (const machine of cluster.machines) if (health.broken.has(machine.replica)) cluster.gateways.close(machine);
  if (!harness.within(patienceSeconds, () => harness.gatewayCalls.open === 0))
    return reportStall(harness, `${harness.gatewayCalls.open} calls through gateways never complete`);
  expectAnswers(harness, health, settledUs);
  for (const client of harness.clients) client.stop();
  harness.within(rudeSecondsMax, () => !cluster.links.isConnected(rudeClientNumber));
  // Wait for the request queues to drain. The primary delays a caller whose handler was slow, so a request can stay
  // queued even after its client has given up.
  const isDrained = (): boolean => health.healthy.every(({ intake }) => intake.queue.length === 0);
  if (!isDrained() && !harness.within(patienceSeconds, () => isDrained() && health.converged()))
    return reportStall(harness, 'requests stay queued');
  // Every lease and timer must now end within the timeout, because the clients have stopped and set only much shorter
  // ones.
  const allExpired = (): boolean =>
    health.healthy.every(({ state }) => !awaitsTimer(state, [simTenant, projectTenant, ...programTenants]));
  if (!harness.within(patienceSeconds, allExpired)) return reportStall(harness, 'rows remain after their expiry time');
  if (!harness.within(patienceSeconds, () => health.converged()))
    return reportStall(harness, 'the replicas do not converge');
  cluster.note('phase', 'converged');
  if (health.broken.size === 0 || !harness.plan.mendsBroken) return;
  health.broken.clear();
  harness.nemesis.restoreAll();
  cluster.note('phase', 'mended');
  if (!harness.within(patienceSeconds, () => health.converged()))
    reportStall(harness, 'a restored replica does not catch up');
}

/**
 * Until when calls may be delayed by a pending protocol upgrade, or 0. While a broken member prevents the upgrade, a
 * command that needs it waits, and so do its client's later calls.
 */
function heldUntilUs({ plan, cluster }: Harness, { healthy }: ClusterHealth): number {
  const isPending = healthy.some(({ versions }) => versions.inForce < versions.range.newest);
  return isPending && plan.broken.length > 0 ? cluster.upgradeWaitEndUs : 0;
}

/** Fails the run if a call timed out although the cluster had recovered in time to answer it. */
function expectAnswers(harness: Harness, health: ClusterHealth, settledUs: number): void {
  const { cluster, workload, plan } = harness;
  // Skip the check after a session flood, which may have evicted a client's session and so ended its calls.
  if (harness.nemesis.fired.has('session-flood')) return;
  const servingUs = Math.max(settledUs, heldUntilUs(harness, health));
  const inTime = servingUs + reconnectUs + plan.broken.length * brokenPrimaryUs - plan.giveUpUs;
  // Count only calls that waited for their full timeout. A call can also end sooner, when an older call times out and
  // ends the session.
  const hasTimedOut = (invokedUs: number, returnedUs: number): boolean =>
    invokedUs >= inTime && returnedUs >= settledUs && returnedUs - invokedUs >= plan.giveUpUs;
  for (const { kind, program, invokedUs, returnedUs } of workload.programs?.unanswered ?? []) {
    if (hasTimedOut(invokedUs, returnedUs))
      cluster.fail('liveness', `after the cluster recovered, a client gave up its ${kind} ${program.id}`);
  }
  for (const { type, client, key, marker, invokedUs, end } of workload.history.calls) {
    if (end === null || end.type === 'ok' || end.type === 'rejected') continue;
    if (!hasTimedOut(invokedUs, end.returnedUs)) continue;
    const seconds = ((end.returnedUs - invokedUs) / 1_000_000).toFixed(1);
    const what = `its ${type} ${marker} of row ${key} after ${seconds} seconds: ${end.type}`;
    cluster.fail('liveness', `after the cluster recovered, client ${client} gave up ${what}`);
  }
}

/** Cuts the power of every machine. The replicas must converge again afterwards. */
function blackout(harness: Harness, health: ClusterHealth): void {
  const { cluster, plan } = harness;
  cluster.note('phase', 'blackout');
  cluster.machines.forEach((_, index) => cluster.crash(index));
  cluster.machines.forEach((_, index) => {
    if (!health.broken.has(index)) cluster.boot(index);
  });
  if (!harness.within(plan.patienceSeconds, () => health.converged()))
    reportStall(harness, 'after a blackout the replicas do not converge');
}

/** Every watcher must eventually receive every change. */
function expectWatched(harness: Harness, health: ClusterHealth): void {
  const position = positionOf(health);
  const late = (): readonly Watcher[] => harness.watchers.filter(({ through }) => through < position);
  if (!harness.within(harness.plan.patienceSeconds, () => late().length === 0)) {
    const stuck = late().find(({ driver }) => !isStranded(harness, driver));
    if (stuck !== undefined)
      reportStall(harness, `a watcher has received changes up to position ${stuck.through} of ${position}`);
  }
  for (const watcher of harness.watchers) watcher.driver.stop();
}

/**
 * Checks that every live query and subscription becomes current by itself. A write that then waits for its client's
 * live queries must resolve before its timeout.
 */
function expectLiveResults(harness: Harness, health: ClusterHealth): void {
  const { cluster, liveClients, plan } = harness;
  const position = positionOf(health);
  const reachable = (): readonly LiveClient[] => liveClients.filter(({ driver }) => !isStranded(harness, driver));
  if (!harness.within(plan.patienceSeconds, () => cluster.awaited.length === 0)) {
    const served = [...reachable(), ...harness.subscribers.filter(({ driver }) => !isStranded(harness, driver))];
    const stuck = cluster.awaited.find(({ client }) => served.some(({ index }) => index === client));
    if (stuck !== undefined) reportStall(harness, `in the end, ${stuck.problem}`);
  } else if (!harness.within(plan.patienceSeconds, () => liveClients.every((client) => client.confirms(position)))) {
    if (reachable().some((client) => !client.confirms(position)))
      reportStall(harness, `a client's live queries never reach its write at position ${position}`);
  }
  for (const { driver } of liveClients) driver.stop();
}

/**
 * Every subscriber must come to show who is present. That needs every link, because a replica that stays broken may
 * keep its subscribers without relaying their values.
 */
function expectPresence(harness: Harness, health: ClusterHealth): void {
  const { subscribers, plan } = harness;
  if (health.broken.size === 0 && !harness.within(plan.patienceSeconds, () => outdatedPresence(subscribers) === null)) {
    if (!subscribers.some(({ driver }) => isStranded(harness, driver)))
      reportStall(harness, `in the end, ${outdatedPresence(subscribers)}`);
  }
  for (const { driver } of subscribers) driver.stop();
}

const positionOf = ({ healthy: [first] }: ClusterHealth): number => first?.machine.position(first.state) ?? 0;

/** Whether the endpoints that a client knows all left the cluster while it was disconnected. */
function isStranded({ cluster }: Harness, { tried }: WatchDriver): boolean {
  return tried.size > 0 && !membersOf(cluster.group).some((member) => tried.has(endpointOf(member)));
}

/** An idle cluster must send few messages, commit nothing and keep its view. Lasts until the minimum run time. */
function expectIdle(harness: Harness, health: ClusterHealth): void {
  const { cluster, plan } = harness;
  const { nowUs } = cluster.scheduler;
  const { nodes } = cluster;
  const seconds = Math.max(1, plan.simulatedSecondsMin - nowUs / 1_000_000);
  const before = cluster.network.counts.sent;
  const { commit, view } = health.healthy[0] ?? { commit: 0, view: 0 };
  harness.within(seconds, () => false);
  if (cluster.failure !== null) return;
  const sent = (cluster.network.counts.sent - before) / seconds;
  const bound = idleMessagesPerPairMax * nodes * (nodes - 1);
  if (sent > bound) cluster.fail('liveness', `an idle cluster sent ${sent} messages a second, more than ${bound}`);
  if (!health.converged()) reportStall(harness, 'an idle cluster is no longer converged');
  if (health.healthy.some((state) => state.commit !== commit)) reportStall(harness, 'an idle cluster commits');
  if (health.healthy.some((state) => state.view !== view)) reportStall(harness, 'an idle cluster changes its view');
}
