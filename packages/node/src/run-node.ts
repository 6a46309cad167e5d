import { inspect } from 'node:util';
import { containApplication, watchdog } from '@kimberlite/app-runtime';
import { errorMessage } from '@kimberlite/base/internal';
import type { Logger } from '@kimberlite/host';
import { shrinkBufferPool } from '@kimberlite/node-base/buffer-pool';
import { decodeNatively } from '@kimberlite/node-base/checksums';
import { StartError } from '@kimberlite/node-base/start-error';
import { explainProblems, type ConfigProblem } from './config/config-problem.ts';
import type { NodeConfig } from './config/config.ts';
import type { RereadConfig } from './config/live-settings.ts';
import type { Pages } from './admin/admin-http.ts';
import { descriptorProblems } from './network/descriptor-limit.ts';
import { tuneV8 } from './platform/v8-options.ts';
import { ListenError } from './network/listen.ts';
import { type RunningNode, startNode } from './start-node.ts';

/** Options for {@link runNode}. */
export interface RunOptions {
  readonly config: NodeConfig;
  /** Lets SIGHUP apply changed settings. */
  readonly rereadConfig?: RereadConfig;
  readonly warnings?: readonly ConfigProblem[];
  readonly pages?: Pages;
  /** Prints a status line, such as the readiness line, usually to stdout. */
  readonly say: (line: string) => void;
  /** Prints a warning or fatal error, usually to stderr. */
  readonly complain: (line: string) => void;
}

/**
 * Signals within this time count as one: a key press arrives from the terminal, and again from a parent that forwards
 * it.
 */
const samePressMs = 200;

/** The third signal exits at once. The second is usually from an operator who did not see the first take effect. */
const forceExitAtSignal = 3;

/** How many uncaught errors of the application's callbacks are printed before the node has a logger. */
const earlyFaultsMax = 5;

const stopSignals = ['SIGINT', 'SIGTERM'] as const;

/**
 * Runs a node as this process's main task, until a stop signal, the parent's exit, removal from the cluster or a fatal
 * error. SIGHUP reloads settings, certificates, keys and functions.
 * @returns The exit code: 0 after a clean stop, 1 after a failure.
 */
export async function runNode(options: RunOptions): Promise<number> {
  const { config, rereadConfig, pages, say, complain } = options;
  tuneV8();
  shrinkBufferPool();
  decodeNatively();
  const warnings = [...(options.warnings ?? []), ...descriptorProblems(config.clientsMax)];
  if (warnings.length > 0) complain(explainProblems(warnings));
  // A closed output stream must not crash the node.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
  // Handle signals before starting, so that one that arrives while the ports open still stops the node cleanly.
  const { requested, release: releaseStop } = watchForStop();
  let node: RunningNode | undefined;
  const runsApplication = config.functions !== undefined || config.machine !== undefined || config.deploys === 'allow';
  if (runsApplication) endOnOwnErrors(() => node, complain);
  // Start the watchdog thread for TLS too. A blocked main thread cannot write to TLS sockets, so only that thread can
  // tell the peers that a busy node is alive.
  else if (config.tlsCert !== undefined)
    watchdog.start((error) =>
      complain(`a slow op may cause a failover, because no thread can be started: ${String(error)}`),
    );
  const starting = startNode({ config, rereadConfig, ...(pages === undefined ? {} : { pages }) });
  const releaseReload = reloadOnHangup(starting);
  const release = (): void => {
    releaseStop();
    releaseReload();
  };
  try {
    node = await starting;
  } catch (error) {
    release();
    if (!(error instanceof StartError) && !(error instanceof ListenError)) throw error;
    complain(error.message);
    return 1;
  }
  if (!runsApplication) endOnUnexpected(node.journal);
  if (config.functions !== undefined) reloadOnRequest(node);
  void node.opened.then(() => announce(node, config, say));
  const removed = node.left.then(() => 'removed from the cluster: stopping');
  const end = await Promise.race([requested, removed, node.failed]);
  if (typeof end === 'string') {
    node.journal.write('info', end, {});
    await node.stop();
    release();
    if (end === (await Promise.race([removed, '']))) reportRemoval(config, say);
    return 0;
  }
  release();
  complain(end.message);
  // Exit without a clean stop, because the replica has already stopped. The directory's lock is released when the
  // process exits.
  return 1;
}

function reportRemoval({ replica, dataDir }: NodeConfig, say: (line: string) => void): void {
  say(`replica ${replica} was removed from the cluster; ${dataDir} is no longer needed`);
  // Notify a supervising parent, so that it does not restart this node.
  process.send?.({ type: 'removed', replica }, () => {});
}

function announce(node: RunningNode, config: NodeConfig, say: (line: string) => void): void {
  const { replica, replicas } = config;
  say(`replica ${replica} of ${replicas.length} is up: clients ${node.endpoint}, dashboard ${node.adminUrl}`);
  // Without a callback, `send` would throw if the parent has just exited.
  process.send?.({ type: 'up', replica, endpoint: node.endpoint, adminUrl: node.adminUrl }, () => {});
}

/**
 * Reloads the node on SIGHUP. A signal that arrives during the start takes effect after it. Returns a function that
 * removes the handler.
 */
function reloadOnHangup(starting: Promise<RunningNode>): () => void {
  const reload = (node: RunningNode): Promise<void> => {
    node.journal.write('info', 'SIGHUP: reloading certificates, keys and functions, and the settings', {});
    return node.reload();
  };
  // Ignore a failed start here, because `runNode` reports it.
  const onSignal = (): void => void starting.then(reload, () => {});
  process.on('SIGHUP', onSignal);
  return () => process.off('SIGHUP', onSignal);
}

/**
 * Reloads the functions when the parent process asks over IPC, as `kimberlite dev` does after a file is saved. A
 * request that arrives during the start waits in the channel.
 */
function reloadOnRequest(node: RunningNode): void {
  process.on('message', async (message: { readonly type?: unknown } | null) => {
    if (message?.type !== 'reload-functions') return;
    process.send?.({ type: 'functions-reloaded', result: await node.reloadFunctions() }, () => {});
  });
}

/** `requested` resolves with the reason after a stop signal or the parent's exit. */
function watchForStop(): { readonly requested: Promise<string>; readonly release: () => void } {
  let request: (why: string) => void = () => {};
  const requested = new Promise<string>((resolve) => {
    request = resolve;
  });
  let presses = 0;
  let lastMs = -samePressMs;
  const onSignal = (signal: NodeJS.Signals): void => {
    const now = performance.now();
    if (now - lastMs < samePressMs) return;
    lastMs = now;
    presses += 1;
    if (presses >= forceExitAtSignal) process.exit(1);
    request(`${signal}: stopping`);
  };
  const onParentGone = (): void => request('the parent process exited: stopping');
  for (const signal of stopSignals) process.on(signal, onSignal);
  // Only a process that was started with an IPC channel ever gets this.
  process.on('disconnect', onParentGone);
  // The parent may have exited before this handler was installed.
  if (process.connected === false) onParentGone();
  const release = (): void => {
    for (const signal of stopSignals) process.off(signal, onSignal);
    process.off('disconnect', onParentGone);
  };
  return { requested, release };
}

/** Exits after an unexpected error, which may have left the state half changed. A restart rebuilds it from the log. */
function exitWith(logger: Logger, error: unknown): never {
  const message = errorMessage(error);
  logger.write('error', `unexpected error: ${message}`, { stack: error instanceof Error ? error.stack : undefined });
  process.exit(1);
}

function endOnUnexpected(logger: Logger): void {
  const end = (error: unknown): void => exitWith(logger, error);
  process.on('uncaughtException', end).on('unhandledRejection', end);
}

/**
 * Ends the process on the node's own uncaught errors. The application's are only logged, because the same call would
 * otherwise end each new primary in turn.
 */
function endOnOwnErrors(current: () => RunningNode | undefined, complain: (line: string) => void): void {
  let earlyFaults = 0;
  containApplication({
    report: (fault) => {
      const node = current();
      if (node !== undefined) node.reportLate(fault);
      else if (++earlyFaults <= earlyFaultsMax)
        complain(`a timer or promise of the module failed: ${fault.stack ?? fault.message}`);
    },
    end: (error) => {
      const node = current();
      if (node !== undefined) exitWith(node.journal, error);
      complain(inspect(error));
      process.exit(1);
    },
    warn: complain,
  });
}
