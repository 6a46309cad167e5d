import { describeThrown, type LateFault } from '@kimberlite/app-runtime';
import { expire } from '@kimberlite/node-base/expire';
import { formatAddress } from '../config/address.ts';
import type { RunningNode } from './running-node.ts';
import { version } from '../platform/version.ts';
import { announceHandover } from '../zones/announce-handover.ts';
import { finishAttempts } from '../zones/finish-attempts.ts';
import { checkpointBeforeStop } from './checkpoint-before-stop.ts';
import type { NodeAssembly } from './node-assembly.ts';
import { startWarmUp } from './warm-up-part.ts';

/** How long a stop may take to close its sockets, after `stopGraceMs`. */
const closeMaxMs = 2000;
/** The part of `stopGraceMs` for which a node serves the browsers that had connected before it closed its HTTPS port. */
const browsersShare = 1 / 5;

/** Opens all ports before the log is read, so that a port in use is reported at once. */
export async function listen(node: NodeAssembly): Promise<void> {
  const admin = await node.admin.listen(node.config.admin);
  const client = await node.clients.listen(node.config.client);
  const peer = await node.peers.listen(node.config.peer);
  await node.publicPorts?.listen();
  node.bound = { admin, client, peer };
}

export async function abandon(node: NodeAssembly): Promise<void> {
  await node.security.close();
  node.closing.abort();
  void node.publicPorts?.close();
  await Promise.all([node.api.stop(), node.admin.stop(), node.clients.stop(), node.peers.close()]);
  await node.directory.close();
}

export function run(node: NodeAssembly): RunningNode {
  node.heap.start();
  node.appActions.start();
  watchStorage(node);
  const opened = new Promise<void>((resolve) =>
    node.host.start(() => {
      node.identity.checkConfig();
      if (node.fatal !== null) return;
      node.host.checkPacks();
      // Dial only now, because the handshake must report what the data directory holds.
      node.peers.dial();
      node.zones.start();
      node.switches.start(node.closing.signal);
      node.webhook.start();
      node.releases?.start();
      node.security.opened();
      node.publicCertificate?.start();
      startWarmUp(node);
      resolve();
    }),
  );
  const { endpoint, adminUrl } = node.urls();
  const { replica, clusterId, replicas } = node.config;
  const dataDir = node.directory.path;
  const about = { cluster: clusterId, replicas: replicas.map(formatAddress), dataDir, endpoint, adminUrl, version };
  node.logger.write('info', `replica ${replica} of ${replicas.length} is starting`, { ...about, pid: process.pid });
  node.refusals.announce();
  return {
    ...node.bound,
    endpoint,
    adminUrl,
    journal: node.logger,
    opened,
    checkDue: () => {
      const due = node.host.checkDue();
      return { ...due, dueUs: node.host.actions.checkDue(due.nowUs, due.dueUs) };
    },
    hasDueActions: () => node.host.actions.isBusy,
    left: node.left,
    failed: node.failed,
    reload: async () => {
      node.settings.reload(node.logger);
      if (node.machineName !== undefined) node.refusals.clear();
      await Promise.all([
        node.security.reload(),
        node.functions.reload(() => node.secrets?.reread(node.logger) ?? null),
      ]);
      node.releases?.retryNow();
    },
    reloadFunctions: () => node.functions.reload(),
    reportLate: (fault) => reportLate(node, fault),
    reportUncaught: (error) => reportLate(node, { owner: undefined, ...describeThrown(error) }),
    stop: () => (node.stopping ??= stop(node)),
  };
}

function watchStorage(node: NodeAssembly): void {
  const { lockWarning, watch } = node.directory;
  if (lockWarning !== undefined) node.logger.write('warn', lockWarning, {});
  watch({
    lost: (error) => node.host.fail(error),
    modified: (file) => node.host.fileModified(file),
    isTrimmed: (file) => node.host.inspectLog()?.held.isTrimmed(file) === true,
  });
}

function reportLate(node: NodeAssembly, fault: LateFault): void {
  node.functions.failures.late(fault, node.machineName !== undefined ? 'the machine' : 'the functions module');
}

async function stop(node: NodeAssembly): Promise<void> {
  const graceMs = node.settings.current.stopGraceMs;
  // All waits below share this deadline, because the stop timeouts of existing deployments allow only for two grace
  // periods.
  const untilMs = performance.now() + 2 * graceMs;
  node.zones.stop();
  const drained = Promise.race([node.webhook.drain(), expire(Math.min(graceMs, closeMaxMs))]);
  const waitMs = node.hasTestClock ? 0 : graceMs;
  await Promise.all([
    finishAttempts(node.host, node.logger, waitMs),
    checkpointBeforeStop(node.host, node.logger, waitMs),
  ]);
  // The browsers' time is taken from the handover's, so that the stop still fits in two grace periods.
  const browsersMs = (await node.publicPorts?.drain(graceMs * browsersShare)) ?? 0;
  node.logger.write('info', 'stopping: handing over', {});
  await announceHandover(node.host, node.peers, untilMs - graceMs + browsersMs - performance.now());
  node.clients.refuseNew();
  node.api.refuseNew();
  const handedOver = new Promise<'done'>((resolve) => node.host.stop(() => resolve('done')));
  const late = await Promise.race([handedOver, node.failed, expire(graceMs - browsersMs)]);
  if (late === 'late') node.logger.write('warn', 'the handover did not finish within stopGraceMs; stopping anyway', {});
  // Wait for running actions only if another member can become the primary, which their calls need.
  await node.appActions.stop(node.members().length > 1 ? Math.min(graceMs, untilMs - performance.now()) : 0);
  await node.api.stop();
  await drained;
  node.timers.close();
  node.heap.close();
  const saved = node.security.close();
  node.closing.abort();
  const closed = Promise.all([node.clients.stop(), node.peers.close(), node.admin.stop(), node.publicPorts?.close()]);
  await Promise.race([closed, expire(closeMaxMs)]);
  await Promise.all([
    saved,
    node.publicCertificate?.close(),
    node.wipedPeerCheck.close(),
    node.logHistory.close(),
    node.scrubPositions.close(),
    node.backups.close(),
    node.webhook.close(),
    node.replayGuard?.close(),
  ]);
  await node.directory.close();
  node.logger.write('info', 'stopped', {});
}
