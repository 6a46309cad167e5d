import { type ChildProcess, spawn } from 'node:child_process';
import type { Reloaded } from '@kimberlite/node';
import type { DevNode } from './layout.ts';

/** Delays before a dead node is started again; the last one repeats. */
const backoffMs = [200, 500, 1000, 2000, 5000, 10_000] as const;
/** A node that ran this long counts as healthy, and its next exit resets the backoff. */
const healthyAfterMs = 30_000;

export interface SupervisorOptions {
  readonly nodes: readonly DevNode[];
  /** `bin/kimberlite.js`. */
  readonly bin: string;
  readonly restart: boolean;
  readonly warn: (text: string) => void;
  /** Receives each line that a node writes, without its newline. Logs and errors come on stderr. */
  readonly onLine: (node: DevNode, line: string, stream: 'stdout' | 'stderr') => void;
  /** Every node is down and none will be started again. */
  readonly onAllDown: () => void;
}

interface Slot {
  readonly node: DevNode;
  child: ChildProcess | null;
  startedMs: number;
  /** Whether the node has reported that it is up. Until then, it may have no handler for SIGHUP. */
  isUp: boolean;
  deaths: number;
  /** The node was removed from the cluster, so it would exit again after a restart. */
  isRemoved: boolean;
  timer: NodeJS.Timeout | null;
}

/** Runs one child process per node. */
export class Supervisor {
  private readonly options: SupervisorOptions;
  private readonly slots: readonly Slot[];
  private stopping = false;

  constructor(options: SupervisorOptions) {
    this.options = options;
    this.slots = options.nodes.map((node) => ({
      node,
      child: null,
      startedMs: 0,
      isUp: false,
      deaths: 0,
      isRemoved: false,
      timer: null,
    }));
  }

  start(): void {
    for (const slot of this.slots) this.launch(slot);
  }

  get running(): number {
    return this.slots.filter((slot) => slot.child !== null).length;
  }

  /** Asks every node to stop, and resolves when all have exited. */
  async stop(): Promise<void> {
    this.stopping = true;
    await Promise.all(
      this.slots.map((slot) => {
        if (slot.timer !== null) clearTimeout(slot.timer);
        const { child } = slot;
        if (child === null) return undefined;
        const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()));
        child.kill('SIGTERM');
        return gone;
      }),
    );
  }

  /** Sends SIGHUP to the nodes that are up. A node that is still starting rereads its files within a second anyway. */
  reload(): void {
    for (const slot of this.slots) if (slot.isUp) slot.child?.kill('SIGHUP');
  }

  /**
   * Resolves when each running node has reloaded its functions or has exited. A node that starts later reads them
   * anyway.
   */
  async reloadFunctions(): Promise<readonly Reloaded[]> {
    const results = await Promise.all(this.slots.map(({ child }) => (child?.connected ? askToReload(child) : null)));
    return results.flatMap((result) => result ?? []);
  }

  kill(): void {
    this.stopping = true;
    for (const slot of this.slots) slot.child?.kill('SIGKILL');
  }

  private launch(slot: Slot): void {
    const { bin, warn, onLine } = this.options;
    slot.timer = null;
    slot.startedMs = performance.now();
    // The node gets its own process group, so that Ctrl-C reaches only the supervisor. It stops when the IPC channel
    // closes, which happens however the supervisor ends.
    const child = spawn(process.execPath, [bin, 'start', '--config', slot.node.configFile], {
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
      env: childEnvironment(),
    });
    slot.child = child;
    slot.isUp = false;
    eachLine(child.stdout, (text) => onLine(slot.node, text, 'stdout'));
    eachLine(child.stderr, (text) => onLine(slot.node, text, 'stderr'));
    child.once('error', (error) => warn(`node ${slot.node.replica} cannot be started: ${error.message}`));
    child.on('message', (message: { readonly type?: unknown }) => {
      if (message.type === 'up') slot.isUp = true;
      if (message.type === 'removed') slot.isRemoved = true;
    });
    child.once('exit', (code, signal) => {
      const died = (): void => this.died(slot, code, signal);
      // Wait for the IPC channel to close, because the node's last message may not have been read yet.
      if (child.connected) child.once('disconnect', died);
      else died();
    });
  }

  private died(slot: Slot, code: number | null, signal: NodeJS.Signals | null): void {
    slot.child = null;
    if (this.stopping) return;
    const { restart, warn } = this.options;
    if (slot.isRemoved) {
      // Print no warning, because the node has already logged its removal.
      if (this.running === 0) this.options.onAllDown();
      return;
    }
    const how = signal === null ? `with exit code ${code ?? 'unknown'}` : `by ${signal}`;
    if (!restart) {
      warn(`node ${slot.node.replica} ended ${how}; it stays down (--no-restart)`);
      if (this.running === 0) this.options.onAllDown();
      return;
    }
    if (performance.now() - slot.startedMs > healthyAfterMs) slot.deaths = 0;
    const delay = backoffMs[Math.min(slot.deaths, backoffMs.length - 1)] ?? 0;
    slot.deaths += 1;
    warn(`node ${slot.node.replica} ended ${how}; starting it again in ${delay} ms`);
    slot.timer = setTimeout(() => this.launch(slot), delay);
  }
}

function askToReload(child: ChildProcess): Promise<Reloaded | null> {
  return new Promise((resolve) => {
    const finish = (result: Reloaded | null = null): void => {
      child.off('message', onMessage).off('disconnect', finish);
      resolve(result);
    };
    const onMessage = (message: { readonly type?: unknown; readonly result: Reloaded | null }): void => {
      if (message.type === 'functions-reloaded') finish(message.result);
    };
    child.on('message', onMessage).on('disconnect', finish);
    // Without a callback, a node that has just exited would cause an error event.
    child.send({ type: 'reload-functions' }, () => {});
  });
}

/** Variables that can apply to all nodes alike. */
const forEveryNode: ReadonlySet<string> = new Set([
  'KIMBERLITE_LOG_LEVEL',
  'KIMBERLITE_ALLOWED_ORIGINS',
  'KIMBERLITE_NO_FAST_PATHS',
]);

/**
 * The environment of a node's process. It omits KIMBERLITE_ variables other than those in `forEveryNode`, because they
 * would override every node's configuration file with the same value.
 */
function childEnvironment(): NodeJS.ProcessEnv {
  const env: NodeJS.ProcessEnv = {};
  for (const [name, value] of Object.entries(process.env)) {
    if (!name.startsWith('KIMBERLITE_') || forEveryNode.has(name)) env[name] = value;
  }
  // Do not force colours in the nodes, because `dev` would print a handler's colour codes as escaped text.
  delete env['FORCE_COLOR'];
  return env;
}

const lineLengthMax = 65_536;

function eachLine(stream: NodeJS.ReadableStream | null, take: (line: string) => void): void {
  if (stream === null) return;
  let rest = '';
  stream.setEncoding('utf8');
  stream.on('data', (chunk: string) => {
    const lines = (rest + chunk).split('\n');
    rest = (lines.pop() ?? '').slice(0, lineLengthMax);
    for (const text of lines) take(text);
  });
  stream.on('end', () => {
    if (rest !== '') take(rest);
  });
}
