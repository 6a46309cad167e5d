import type * as AsyncHooks from 'node:async_hooks';
import type * as ChildProcess from 'node:child_process';
import type * as Crypto from 'node:crypto';
import type * as Diagnostics from 'node:diagnostics_channel';
import type * as FileSystem from 'node:fs';
import type { ClientRequest } from 'node:http';
import type * as Net from 'node:net';
import type * as Stream from 'node:stream';
import { fileURLToPath } from 'node:url';
import { confineNetwork } from './confine-network.ts';

// Forces the repeats that "at least once" allows. When a primary fails, an attempt of a started action ends wherever it
// is, and another process begins the next attempt under the same `runId`. The worst moments are those just before the
// action records its progress: before a mutation, and before its success is committed. The preload ends an attempt at
// each of them. It sits in the pipe between a node and its process of actions, whose messages are in the node's
// `actions/protocol`.
//
// The source text of each function here is written to a file, so it must refer to nothing but its arguments.

/**
 * One run of an action or a route. Only a started (background) action has `startedAt`. Routes and awaited actions run
 * at most once, so they are never interrupted.
 */
export interface Job {
  readonly name: string;
  readonly runId: string;
  readonly startedAt?: number;
  readonly attempt: number;
  readonly input: string;
}

type Happened =
  | { readonly type: 'interrupted'; readonly before: string | null; readonly input: string }
  | { readonly type: 'sent'; readonly request: string; readonly key: string | null }
  | { readonly type: 'finished' };

/** One line in the event log of an action's run. `atMs` is in milliseconds since 1970. */
export type RunEvent = Happened & Omit<Job, 'input'> & { readonly atMs: number };

export interface RunLog {
  read(job: Job): RunEvent[];
  add(job: Job, happened: Happened): void;
}

export interface Message {
  readonly type: string;
  readonly run?: number;
  readonly job?: Job;
  readonly message?: string;
  readonly end?: { readonly type: string; readonly message?: string };
  /**
   * The call that an action asks the node to make. In a started action, a call has an `idempotencyKey` exactly if it is
   * a mutation.
   */
  readonly asked?: { readonly name?: string; readonly idempotencyKey?: string };
}

type Send = (message: Message) => void;

export interface Ports {
  readonly node: Send;
  readonly own: Send;
  /**
   * Returns the sender to the second process, which runs repeated attempts, and starts that process if needed. Returns
   * null until it has loaded the module.
   */
  readonly second: () => Send | null;
}

/**
 * Keeps one file of events for each run of an action. All nodes share the directory, so after a real failover the new
 * primary knows where the run was already interrupted.
 */
function runLog(fs: typeof FileSystem, crypto: typeof Crypto, directory: string): RunLog {
  const fileOf = ({ runId, startedAt }: Job): string =>
    `${directory}/${crypto.createHash('sha256').update(`${startedAt} ${runId}`).digest('hex')}.jsonl`;
  return {
    read(job) {
      const lines = fs.readFileSync(fileOf(job), { encoding: 'utf8', flag: 'a+' }).split('\n');
      return lines.slice(0, -1).map((line) => JSON.parse(line) as RunEvent);
    },
    add(job, happened) {
      const { name, runId, startedAt, attempt } = job;
      const atMs = performance.timeOrigin + performance.now();
      fs.appendFileSync(fileOf(job), `${JSON.stringify({ name, runId, startedAt, attempt, atMs, ...happened })}\n`);
    },
  };
}

/** Decides where each attempt runs, and where it ends. */
export function repeater(log: RunLog, { node, own, second }: Ports): { fromNode: Send; fromHandlers: Send } {
  /** The most times that a run is interrupted before a mutation. Each interruption delays it by half a second. */
  const mutationsMax = 6;
  const inputLengthMax = 500;
  const attempts = new Map<number, { job: Job; send: Send; points: (string | null)[] }>();
  // Returns a run to the node as not run. Like a lost lease, this uses up none of the action's attempts, but it saves
  // the wait for the lease to expire.
  const giveBack = (run: number): void =>
    node({ type: 'ended', run, end: { type: 'notRun', message: 'a drill repeats it' } });

  const fromNode: Send = (message) => {
    const { run = 0, job: given } = message;
    if (given?.startedAt === undefined) {
      (attempts.get(run)?.send ?? own)(message);
      if (message.type === 'abort') attempts.delete(run);
      return;
    }
    const points = log.read(given).flatMap((event) => (event.type === 'interrupted' ? [event.before] : []));
    const other = second();
    // Run a repeat in the second process, so that it cannot find the first attempt's variables.
    const send = points.length === 0 ? own : other;
    if (send === null) return giveBack(run);
    // Add the interrupted attempts to the attempt number, because the cluster does not count them.
    const job = { ...given, attempt: given.attempt + points.length };
    attempts.set(run, { job, send, points });
    send({ ...message, job });
  };

  const fromHandlers: Send = (message) => {
    const { run = 0, asked, end } = message;
    const attempt = attempts.get(run);
    if (attempt === undefined) return node(message);
    const { job, send, points } = attempt;
    const mutation = asked?.idempotencyKey !== undefined && points.length < mutationsMax ? asked.name : undefined;
    const before = end?.type === 'ok' ? null : mutation;
    if (before === undefined || points.includes(before)) {
      if (before === null) log.add(job, { type: 'finished' });
      if (end !== undefined) attempts.delete(run);
      return node(message);
    }
    log.add(job, { type: 'interrupted', before, input: job.input.slice(0, inputLengthMax) });
    attempts.delete(run);
    // From here on, the node ignores whatever else the attempt sends.
    giveBack(run);
    send({ type: 'abort', run, message: 'a drill has interrupted this attempt, as a failover would' });
  };
  return { fromNode, fromHandlers };
}

interface Parts {
  readonly spawn: typeof ChildProcess.spawn;
  readonly Duplex: typeof Stream.Duplex;
  /** The node's own class, which reads and writes the frames. */
  readonly Channel: new (
    pipe: Stream.Duplex,
    receive: Send,
  ) => { send: Send; flush(): void };
  readonly route: (ports: Ports) => ReturnType<typeof repeater>;
}

/** Returns what the process of actions uses in place of its pipe to the node. */
function interpose(pipe: Stream.Duplex, { spawn, Duplex, Channel, route }: Parts): Stream.Duplex {
  const attach = (stream: Stream.Duplex, receive: Send): Send => {
    const channel = new Channel(stream, receive);
    return (message) => {
      channel.send(message);
      // Flush at once, because the sender's process may be about to block or exit.
      channel.flush();
    };
  };
  let load: Message | undefined;
  let toSecond: Send | undefined;
  let isSecondReady = false;
  const env = { ...process.env };
  const startSecond = (): Send => {
    const [, main = '', , memoryBytes = ''] = process.argv;
    // The second process ends by itself once this one has gone. If it crashes, this one exits too, so that the node
    // sees a crash.
    const args = [...process.execArgv, main, String(process.pid), memoryBytes, 'repeats'];
    const child = spawn(process.execPath, args, { env, stdio: ['ignore', 1, 2, 'pipe', 4], detached: true });
    child.on('error', () => process.exit(1)).on('exit', (code) => process.exit(code ?? 1));
    const send = attach(child.stdio[3] as Stream.Duplex, (message) => {
      if (message.type === 'heartbeat') isSecondReady = true;
      else fromHandlers(message);
    });
    if (load !== undefined) send(load);
    return send;
  };
  const second = (): Send | null => {
    toSecond ??= startSecond();
    return isSecondReady ? toSecond : null;
  };
  const node = attach(pipe, (message) => {
    if (message.type === 'load') load = message;
    fromNode(message);
  });
  // The two ends of a pipe within this process. A channel reuses the memory of a finished write, so the bytes are
  // copied.
  const writingTo = (other: () => Stream.Duplex): Stream.Duplex =>
    new Duplex({
      read() {},
      write(chunk: Buffer, _, done) {
        other().push(Buffer.from(chunk));
        done();
      },
    });
  const inner: Stream.Duplex = writingTo(() => outer);
  const outer = writingTo(() => inner);
  const own = attach(outer, (message) => fromHandlers(message));
  const { fromNode, fromHandlers } = route({ node, own, second });
  return inner;
}

/** Replaces the socket that the process opens on descriptor 3. `publish` makes a change visible to `import`. */
function replacePipe(net: typeof Net, publish: () => void, replace: (pipe: Stream.Duplex) => Stream.Duplex): void {
  const { Socket } = net;
  const use = (value: unknown): void => {
    Reflect.set(net, 'Socket', value);
    publish();
  };
  const construct: ProxyHandler<typeof Socket>['construct'] = (target, args, newTarget) => {
    if (args[0]?.fd !== 3) return Reflect.construct(target, args, newTarget);
    use(Socket);
    return replace(new Socket(args[0]));
  };
  use(new Proxy(Socket, { construct }));
}

/**
 * Notes the HTTP requests with which started actions may change something. Queries and bodies stay out, as they can
 * hold secrets.
 */
function noteRequests(hooks: typeof AsyncHooks, diagnostics: typeof Diagnostics, log: RunLog): void {
  const running = new hooks.AsyncLocalStorage<Job>();
  // Track the current run by intercepting this property. The action process sets it on a function just before it calls
  // a handler, to pass the run to `kimberlite/better-auth`.
  const runMark = Symbol.for('kimberlite.run');
  Reflect.defineProperty(Function.prototype, runMark, {
    set(this: object, value: () => { job: Job }) {
      Object.defineProperty(this, runMark, { value, enumerable: true, writable: true });
      running.enterWith(value().job);
    },
  });
  const note = (method: string, url: string, headers: readonly unknown[]): void => {
    const job = running.getStore();
    if (job?.startedAt === undefined || ['GET', 'HEAD', 'OPTIONS'].includes(method)) return;
    const at = headers.findIndex((name, i) => i % 2 === 0 && /idempoten|paypal-request-id/i.test(String(name)));
    log.add(job, {
      type: 'sent',
      request: `${method} ${url.split('?')[0]}`,
      key: at < 0 ? null : String(headers[at + 1]),
    });
  };
  diagnostics.subscribe('undici:request:create', (event) => {
    type Sent = Record<'method' | 'origin' | 'path', string> & { headers: string | unknown[] };
    const { method, origin, path, headers } = (event as { request: Sent }).request;
    // An application may bring its own undici. Before version 6, the headers are one text.
    note(
      method,
      origin + path,
      Array.isArray(headers) ? headers : headers.split('\r\n').flatMap((line) => line.split(': ', 2)),
    );
  });
  diagnostics.subscribe('http.client.request.start', (event) => {
    const { request } = event as { request: ClientRequest };
    const url = `${request.protocol}//${request.getHeader('host')}${request.path}`;
    note(request.method, url, Object.entries(request.getHeaders()).flat());
  });
}

const channelModule = (): string =>
  fileURLToPath(new URL('../../../cli/dist/bundle/action-channel.cjs', import.meta.url));

/**
 * The text of a CommonJS module for `node --require`. Without a `directory` for the files of runs, it forces no
 * repeats.
 */
export const applicationPreload = (hosts: readonly string[], directory: string | null): string => `
(${confineNetwork})(require('node:net'), ${JSON.stringify(hosts)});
const directory = ${JSON.stringify(directory)};
if (directory !== null && /(action-process|actions.child.main)[.]js$/.test(process.argv[1])) {
  const log = (${runLog})(require('node:fs'), require('node:crypto'), directory);
  (${noteRequests})(require('node:async_hooks'), require('node:diagnostics_channel'), log);
  const parts = {
    spawn: require('node:child_process').spawn,
    Duplex: require('node:stream').Duplex,
    Channel: require(${JSON.stringify(channelModule())}).Channel,
    route: (${repeater}).bind(null, log),
  };
  if (process.argv[4] !== 'repeats')
    (${replacePipe})(require('node:net'), require('node:module').syncBuiltinESMExports, (pipe) => (${interpose})(pipe, parts));
}
`;
