import { setTimeout as sleep } from 'node:timers/promises';
import { type Omittable, protocolVersion } from '@kimberlite/base';
import { type BigintDatabase, connect, type Database } from '@kimberlite/client';
import { acceptNodeBytes } from '@kimberlite/client/internal';
import type { Crons } from '@kimberlite/functions';
import { isCrons, scheduleCrons } from '@kimberlite/functions/runtime';
import { connectMachine, type MachineClient } from '@kimberlite/client/machine';
import type { AnyMachine } from '@kimberlite/machine';
import {
  adoptMachine,
  checkConfig,
  explainProblems,
  formatNode,
  type RunningNode,
  StartError,
  startNode,
  watchEmbeddedHandlers,
} from '@kimberlite/node';
import { type AnyOptions, checkOptions, type TestDatabaseOptions, type TestMachineOptions } from './options.ts';
import { printFailures } from './print-failures.ts';
import { TestClock } from './test-clock.ts';
import { newClusterId, openTestDirectory } from './test-directory.ts';
import { TestTokens, type TestUser } from './test-tokens.ts';

/** The member of {@link TestControls} for cron jobs. A fake may omit it. */
interface CronControls {
  /**
   * Brings a tenant's cron jobs to the module's export `crons`, as `kimberlite migrate` does. Returns a line for each
   * change.
   */
  scheduleCrons(tenantId: number, crons: Crons): Promise<string[]>;
}

/** What `startDatabase` adds to the client that it returns. */
export interface TestControls<Client> extends Omittable<CronControls> {
  /** The node's `ws://` URL, for further clients and the CLI. */
  readonly endpoint: string;
  /** The same port's `http://` URL, for routes and the HTTP API. */
  readonly url: string;
  /**
   * Connects another client with a token for this user, whose role and limits the node enforces. It closes with the
   * database.
   * @example
   * const ada = await db.connectAs({ subject: 'ada', role: 'call' });
   */
  connectAs(user: TestUser): Promise<Client>;
  /**
   * Moves the node's clock forward. Resolves when the timers, expiries and started actions of that time have run, each
   * at its deadline.
   */
  advanceTime(ms: number): Promise<void>;
  /** Resolves when no started action is running or due. One that waits for its retry needs `advanceTime`. */
  settleActions(): Promise<void>;
}

/** A client whose `close` also stops its node. */
export interface TestDatabase extends Database, TestControls<Database> {}

/** A client of a machine whose `close` also stops its node. */
export type TestMachine<M extends AnyMachine> = MachineClient<M> & TestControls<MachineClient<M>>;

type Client = Pick<Database, 'close'>;
type Log = NonNullable<AnyOptions['onLog']>;

/** Time allowed for the newest protocol version, or the machine's version, to take effect once the log is open. */
const readyTimeoutMs = 30_000;
const pollMs = 2;

async function startSingleNode(
  options: AnyOptions,
  clock: TestClock,
  tokens: TestTokens,
  write: Log,
): Promise<RunningNode> {
  const { directory, functions, allowedOrigins, cacheBytes } = options;
  const machine = options.machine && adoptMachine(options.machine);
  const stored = directory === undefined ? null : await openTestDirectory(directory);
  const anyPort = '127.0.0.1:0';
  const checked = checkConfig({
    clusterId: stored?.clusterId ?? newClusterId(),
    dataDir: stored?.dataDir ?? '.',
    replica: '0',
    // This address is a placeholder, because the list must name a port. No peer dials a single replica, so the node
    // listens on a free port instead.
    replicas: ['127.0.0.1:7011'],
    client: anyPort,
    admin: anyPort,
    ...(allowedOrigins !== undefined && { allowedOrigins }),
    ...(cacheBytes !== undefined && { cacheBytes }),
  });
  if (!checked.ok) {
    const errors = checked.error.filter(({ severity }) => severity === 'error');
    throw new TypeError(`startDatabase: ${explainProblems(errors)}`);
  }
  const config = { ...checked.value.config, peer: { host: '127.0.0.1', port: 0 } };
  if (stored?.isFormatted === false) await formatNode(config);
  if (functions !== undefined) await watchEmbeddedHandlers();
  return startNode({
    config,
    functions,
    machine,
    clock,
    issuedTokens: tokens.issued,
    journal: { write },
    inMemory: stored === null,
    processMetrics: false,
  });
}

async function until(isReady: () => Promise<boolean>, signal: AbortSignal): Promise<void> {
  const untilMs = performance.now() + readyTimeoutMs;
  while (performance.now() < untilMs) {
    if (await isReady()) return;
    await sleep(pollMs, undefined, { signal });
  }
  throw new StartError(`the node was not ready within ${readyTimeoutMs} ms; pass onLog to see its log`);
}

/**
 * Whether the node has reached the newest protocol version. A new cluster starts in the oldest version, which lacks
 * newer commands, and then upgrades itself.
 */
async function hasNewestProtocol(database: Database): Promise<boolean> {
  const { replicas } = await database.status();
  return replicas.some((replica) => replica.reachable && replica.versionInForce === protocolVersion);
}

/**
 * Starts a single node that runs an application's machine, and returns a typed client of it.
 * @example
 * await using client = await startDatabase({ machine: counter });
 * await client.call('add', { by: 2 });
 */
export function startDatabase<M extends AnyMachine>(options: TestMachineOptions<M>): Promise<TestMachine<M>>;
/** Starts a single node, with a client that returns every int column as a bigint. */
export function startDatabase(
  options: TestDatabaseOptions & { readonly ints: 'bigint' },
): Promise<BigintDatabase & TestControls<BigintDatabase>>;
/**
 * Starts a single node in this process, on free loopback ports, and returns a client that is connected to it.
 * @throws `TypeError` for an invalid option, and an `Error` if the directory is in use or holds other files.
 * @example
 * await using db = await startDatabase();
 * await db.createTenant({ tenantId: 1, name: 'clinic' });
 */
export function startDatabase(options?: TestDatabaseOptions): Promise<TestDatabase>;
export async function startDatabase(options: AnyOptions = {}): Promise<TestControls<Client>> {
  checkOptions(options);
  acceptNodeBytes();
  const {
    directory: _directory,
    functions: _functions,
    allowedOrigins: _origins,
    cacheBytes: _cacheBytes,
    onLog = printFailures,
    machine,
    ...rest
  } = options;
  const [clock, tokens] = [new TestClock(), new TestTokens()];
  let failedMigration: string | undefined;
  const node = await startSingleNode(options, clock, tokens, (level, message, fields) => {
    if (message.startsWith('the migration to version')) failedMigration = message;
    onLog(level, message, fields);
  });
  // Whether the state has the machine's current version. A reused directory may hold state of an earlier version, which
  // the node migrates once it is running.
  const isMigrated = async (client: Client): Promise<boolean> => {
    if (machine === undefined || (await (client as MachineClient<AnyMachine>).version()) === machine.version)
      return true;
    if (failedMigration === undefined) return false;
    throw new StartError(failedMigration);
  };
  const { endpoint } = node;
  const stopped = new AbortController();
  const { signal } = stopped;
  const clientOptions = { endpoints: [endpoint], signal, ...rest };
  const closers: Client['close'][] = [];
  const keep = <C extends Client>(client: C): C => {
    closers.push(client.close.bind(client));
    return client;
  };
  const open = async (access: { readonly token?: string }): Promise<Client> =>
    keep<Client>(
      machine === undefined
        ? await connect({ ...clientOptions, ...access })
        : await connectMachine({ machine: machine.name, ...clientOptions, ...access }),
    );
  const close = async (): Promise<void> => {
    stopped.abort(new Error('The test database is closed.'));
    await Promise.all(closers.map((closeClient) => closeClient()));
    await node.stop();
  };
  const failed = node.failed.then((error) => Promise.reject(error));
  try {
    await Promise.race([node.opened, failed]);
    const database = keep(await connect(clientOptions));
    await Promise.race([until(() => hasNewestProtocol(database), signal), failed]);
    const client = machine === undefined ? database : await Promise.race([open({}), failed]);
    await Promise.race([until(() => isMigrated(client), signal), failed]);
    // If the node fails, print the reason and close the clients. Otherwise their calls would only time out, and the
    // reason would be lost with the node's log.
    void node.failed.then((error) => {
      process.emitWarning(`the test database has stopped: ${error.message}`, { code: 'KIMBERLITE_NODE_FAILED' });
      return close();
    });
    return Object.assign(client, {
      endpoint,
      url: endpoint.replace(/^ws/, 'http'),
      settleActions: () => clock.advance(node, 0, signal),
      close,
      connectAs: async (user: TestUser) => open({ token: await tokens.issue(user) }),
      scheduleCrons: async (tenantId: number, crons: Crons) => {
        if (!isCrons(crons)) throw new TypeError('scheduleCrons: pass a tenant id and the result of defineCrons.');
        return scheduleCrons(database, tenantId, crons, { nowUs: clock.read().realtimeUs });
      },
      advanceTime: (ms: number) => clock.advance(node, ms, signal),
    });
  } catch (error) {
    await close();
    throw error;
  }
}
