import { setTimeout as sleep } from 'node:timers/promises';
import { protocolVersion } from '@kimberlite/base';
import { type BigintDatabase, connect, type ConnectOptions, type Database } from '@kimberlite/client';
import {
  checkConfig,
  explainProblems,
  formatNode,
  type RunningNode,
  StartError,
  startNode,
  type StartOptions,
} from '@kimberlite/node';
import { newClusterId, openTestDirectory } from './test-directory.ts';

/** Options for {@link startDatabase}. `ints`, `nulls`, `timeoutMs` and `onNotice` are those of `connect`. */
export interface TestDatabaseOptions extends Pick<ConnectOptions, 'ints' | 'nulls' | 'timeoutMs' | 'onNotice'> {
  /**
   * Keeps the data here, so that a later start finds it. It must be missing, empty or from an earlier start.
   * @default the data stays in memory
   */
  readonly directory?: string | undefined;
  /** The application's functions, from `defineFunctions`. */
  readonly functions?: StartOptions['functions'];
  /** Origins of the web pages that may connect, such as `http://localhost:5173`. */
  readonly allowedOrigins?: readonly string[] | undefined;
  /**
   * Receives the node's log.
   * @default the log is discarded
   */
  readonly onLog?: (level: 'debug' | 'info' | 'warn' | 'error', message: string, fields: object) => void;
}

/** A client whose `close` also stops its node. */
export interface TestDatabase extends Database {
  /** The node's `ws://` URL, for further clients and the CLI. */
  readonly endpoint: string;
}

const optionNames = ['directory', 'functions', 'allowedOrigins', 'onLog', 'ints', 'nulls', 'timeoutMs', 'onNotice'];

/** Time allowed for the newest protocol version to take effect once the log is open. */
const readyTimeoutMs = 30_000;
const pollMs = 2;

/** A misspelled `directory` would otherwise start an empty database in memory. */
function checkOptions(options: TestDatabaseOptions): void {
  const invalid = (problem: string): TypeError => new TypeError(`startDatabase: ${problem}.`);
  if (typeof options !== 'object' || options === null) throw invalid("pass an object, such as { directory: 'data' }");
  const unknown = Object.keys(options).find((name) => !optionNames.includes(name));
  if (unknown !== undefined) throw invalid(`${unknown} is not an option; valid options are ${optionNames.join(', ')}`);
  const { directory } = options;
  if (directory !== undefined && (typeof directory !== 'string' || directory === '')) {
    throw invalid('directory must be a path; omit it to keep the data in memory');
  }
}

async function startSingleNode({
  directory,
  functions,
  allowedOrigins,
  onLog,
}: TestDatabaseOptions): Promise<RunningNode> {
  const stored = directory === undefined ? null : await openTestDirectory(directory);
  const anyPort = '127.0.0.1:0';
  const checked = checkConfig({
    clusterId: stored?.clusterId ?? newClusterId(),
    dataDir: stored?.dataDir ?? '.',
    replica: '0',
    // The list must name a port. No peer dials a single replica, so it listens on a free one instead.
    replicas: ['127.0.0.1:7011'],
    client: anyPort,
    admin: anyPort,
    ...(allowedOrigins !== undefined && { allowedOrigins }),
  });
  if (!checked.ok) {
    const errors = checked.error.filter(({ severity }) => severity === 'error');
    throw new TypeError(`startDatabase: ${explainProblems(errors)}`);
  }
  const config = { ...checked.value.config, peer: { host: '127.0.0.1', port: 0 } };
  if (stored?.isFormatted === false) await formatNode(config);
  const logger = { write: onLog ?? (() => {}) };
  return startNode({ config, functions, journal: logger, inMemory: stored === null, processMetrics: false });
}

/** A cluster is founded in the oldest protocol version, which lacks newer commands, and then upgrades itself. */
async function untilNewestProtocol(database: Database, signal: AbortSignal): Promise<void> {
  const untilMs = performance.now() + readyTimeoutMs;
  while (performance.now() < untilMs) {
    const { replicas } = await database.status();
    if (replicas.some((replica) => replica.reachable && replica.versionInForce === protocolVersion)) return;
    await sleep(pollMs, undefined, { signal });
  }
  throw new StartError(`the node was not ready within ${readyTimeoutMs} ms; pass onLog to see its log`);
}

/** Starts a single node, with a client that returns every int column as a bigint. */
export function startDatabase(
  options: TestDatabaseOptions & { readonly ints: 'bigint' },
): Promise<BigintDatabase & Pick<TestDatabase, 'endpoint'>>;
/**
 * Starts a single node in this process, on free loopback ports, and returns a client that is connected to it.
 * @throws `TypeError` for an invalid option, and an `Error` if the directory is in use or holds other files.
 * @example
 * await using db = await startDatabase();
 * await db.createTenant({ tenantId: 1, name: 'clinic' });
 */
export function startDatabase(options?: TestDatabaseOptions): Promise<TestDatabase>;
export async function startDatabase(options: TestDatabaseOptions = {}): Promise<Pick<TestDatabase, 'endpoint'>> {
  checkOptions(options);
  const {
    directory: _directory,
    functions: _functions,
    allowedOrigins: _allowedOrigins,
    onLog: _onLog,
    ...clientOptions
  } = options;
  const node = await startSingleNode(options);
  const { endpoint } = node;
  const stopped = new AbortController();
  let closeClient = async (): Promise<void> => {};
  const close = async (): Promise<void> => {
    stopped.abort();
    await closeClient();
    await node.stop();
  };
  const failed = node.failed.then((error) => Promise.reject(error));
  try {
    await Promise.race([node.opened, failed]);
    const database = await connect({ endpoints: [endpoint], ...clientOptions });
    closeClient = database.close.bind(database);
    await Promise.race([untilNewestProtocol(database, stopped.signal), failed]);
    // Without this, calls to a failed node would only time out, and the discarded log would hide the reason.
    void node.failed.then((error) => {
      process.emitWarning(`the test database has stopped: ${error.message}`, { code: 'KIMBERLITE_NODE_FAILED' });
      return close();
    });
    return Object.assign(database, { endpoint, close });
  } catch (error) {
    await close();
    throw error;
  }
}
