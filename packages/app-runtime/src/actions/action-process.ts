import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { Duplex } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { errorMessage } from '@kimberlite/base/internal';
import type { Functions } from '@kimberlite/functions';
import type { HandlerOutput } from '../output/handler-output.ts';
import { Executor } from './child/executor.ts';
import { Spool, type SpoolOptions } from './child/spool.ts';
import { Channel } from './protocol/channel.ts';
import { blockedMsMax, busyMs, heartbeatMs, loadingMsMax } from './protocol/limits.ts';
import type { FromChild, FromExecutor, Load, Thrown, SentFromExecutor, SentToExecutor } from './protocol/messages.ts';
import type { Printed } from './protocol/printed.ts';

/** Where the handlers of one module run. */
export interface ActionProcess {
  /** Whether it has loaded the module and is responding. */
  readonly isReady: boolean;
  send(message: SentToExecutor): void;
  /** Ends it at once, without an event. */
  kill(): void;
}

export interface ProcessEvents {
  readonly ready: () => void;
  readonly message: (message: FromExecutor) => void;
  readonly uncaught: (error: Thrown) => void;
  /** `why` completes "the process of the actions …". */
  readonly ended: (why: string) => void;
}

/**
 * Runs the handlers in the node's own process. This is for functions that were passed as objects, as in tests, because
 * a child process could not load them and would not see the test's mocks.
 */
export function runInThisProcess(functions: Functions, events: ProcessEvents, spool: SpoolOptions): ActionProcess {
  const received = (message: SentFromExecutor): FromExecutor => {
    if (message.type !== 'part') return message;
    return {
      ...message,
      payload: typeof message.payload === 'string' ? Buffer.from(message.payload) : message.payload,
    };
  };
  const executor = new Executor(
    functions,
    (message) => void setImmediate(events.message, received(message)),
    new Spool(spool),
  );
  const send = (message: SentToExecutor): void =>
    executor.receive(message.type === 'returned' ? { ...message, payload: message.payload.toString() } : message);
  return { isReady: true, send, kill: () => {} };
}

/**
 * The script of the child process. The CLI's bundle is preferred, because the tarball has nothing else. Its relative
 * path is the same there and in a checkout.
 */
function mainPath(): string {
  const bundled = new URL('../../../cli/dist/bundle/action-process.js', import.meta.url);
  return fileURLToPath(existsSync(bundled) ? bundled : new URL('./child/main.js', import.meta.url));
}

const hasGroups = process.platform !== 'win32';

function describeExit(code: number | null, signal: string | null, memoryBytes: number): string {
  if (signal === null) return `exited with code ${code}`;
  if (signal !== 'SIGKILL' && signal !== 'SIGABRT') return `was ended by ${signal}`;
  return `was ended by ${signal}, probably for lack of memory; use less, or raise actionMemoryBytes from ${memoryBytes}`;
}

/** One child process, from its start until it ends or stops responding. */
export class ActionChild implements ActionProcess {
  private readonly events: ProcessEvents;
  private readonly output: HandlerOutput;
  private readonly checks = setInterval(() => this.check(), heartbeatMs);
  private child: ChildProcess | undefined;
  private channel: Channel<SentToExecutor | Load, FromChild | Printed> | undefined;
  private phase: 'loading' | 'running' | 'ended' = 'loading';
  private silentMs = 0;

  constructor(load: Load, memoryBytes: number, events: ProcessEvents, output: HandlerOutput, env = process.env) {
    this.output = output;
    this.events = events;
    const failed = (error: unknown): void => this.end(`could not start: ${errorMessage(error)}`);
    try {
      // Limit the heap to half of the process's memory. With a larger one, garbage alone could pass the limit.
      const flags = [`--max-old-space-size=${Math.floor(memoryBytes / 2 / 1_048_576)}`, '--max-semi-space-size=8'];
      this.child = spawn(process.execPath, [...flags, mainPath(), String(process.pid), String(memoryBytes)], {
        env,
        stdio: ['ignore', 'inherit', 'inherit', 'pipe', 'pipe'],
        // Give the child its own process group. It then gets no signals from the terminal, and the programs that it
        // starts can be ended with it.
        detached: hasGroups,
      })
        .on('error', failed)
        .on('exit', (code, signal) => this.end(describeExit(code, signal, memoryBytes)));
      this.channel = new Channel(this.child.stdio[3] as Duplex, (message) => this.receive(message));
      // A second pipe carries heartbeats, which the child writes synchronously while a burst of responses blocks its
      // event loop.
      (this.child.stdio[4] as Duplex).on('data', () => this.receive({ type: 'heartbeat' })).on('error', () => {});
      this.send(load);
    } catch (error) {
      setImmediate(failed, error);
    }
  }

  get isReady(): boolean {
    return this.phase === 'running' && this.silentMs < busyMs;
  }

  /**
   * Sends a message to the child. A failure needs no handling here, because the child's exit or silence will be
   * noticed.
   */
  send(message: SentToExecutor | Load): void {
    if (this.phase !== 'ended') this.channel?.send(message);
  }

  kill(): void {
    if (this.phase === 'ended') return;
    this.phase = 'ended';
    clearInterval(this.checks);
    const pid = this.child?.pid;
    try {
      if (pid !== undefined) process.kill(hasGroups ? -pid : pid, 'SIGKILL');
    } catch {
      // The whole group has already exited.
    }
  }

  private end(why: string): void {
    if (this.phase === 'ended') return;
    this.kill();
    this.events.ended(why);
  }

  private receive(message: FromChild | Printed): void {
    if (message.type === 'printed') return this.output.add({ stream: message.stream, text: String(message.text) });
    if (this.phase === 'ended') return;
    if (message.type === 'unloadable') return this.end(`could not start: ${message.message}`);
    if (message.type === 'uncaught') return this.events.uncaught(message.error);
    if (message.type !== 'heartbeat') return this.events.message(message);
    const wasReady = this.isReady;
    this.phase = 'running';
    this.silentMs = 0;
    if (!wasReady) this.events.ready();
  }

  private check(): void {
    this.silentMs += heartbeatMs;
    const msMax = this.phase === 'loading' ? loadingMsMax : blockedMsMax;
    if (this.silentMs > msMax)
      this.end(`was blocked for ${msMax} ms and was killed; move long computations to a worker thread`);
  }
}
