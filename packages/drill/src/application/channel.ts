// The calls between the drill and the process that runs a workload module.
import { errorMessage } from '@kimberlite/base/internal';
import type { Holder } from './stage.ts';
import type { ChannelCheck, InvariantResult, Standstill, UserCall } from './record.ts';

/** The settings of the workload's process, which it receives as JSON in a command-line argument. */
export interface Settings {
  readonly file: string;
  /** What the drill's `performance.now()` counts from, on the clock of `monotonicMs`. */
  readonly originMs: number;
  /** How long the module's code may compute, or wait for anything but the cluster. */
  readonly hangMs: number;
}

/** All processes of a host share this clock. */
export const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/**
 * The file descriptor to which the workload's process writes a fatal error of the module. Unlike an IPC message, this
 * write also works from a worker thread and during an exit.
 */
export const faultDescriptor = 4;

/** How to reach the application now. */
export interface Target {
  readonly tenantId: number;
  readonly endpoints: readonly string[];
  readonly headers: Readonly<Record<string, string>>;
  readonly tls: { readonly ca?: string } | undefined;
  readonly adminToken: string | undefined;
  readonly visitorToken: string | undefined;
}

export interface Outline {
  readonly users: number;
  readonly stepPlace: string;
  readonly invariants: readonly InvariantResult[];
}

export type LiveEvent =
  | { readonly type: 'followed' | 'result' | 'current' | 'volatile' }
  | { readonly type: 'went-back' | 'stale'; readonly problem: string }
  | { readonly type: 'stood-still'; readonly standstill: Standstill };

/** An event of a subscription to one of the application's channels. */
export type ChannelEvent =
  | { readonly type: 'subscribed' | 'removed' | 'gap' }
  | { readonly type: 'received'; readonly count: number }
  | { readonly type: 'violation'; readonly check: ChannelCheck; readonly problem: string }
  | { readonly type: 'unchecked'; readonly checks: readonly ChannelCheck[]; readonly reason: string };

export type WorkloadEvent =
  | { readonly type: 'call'; readonly call: UserCall }
  | { readonly type: 'live'; readonly name: string; readonly event: LiveEvent }
  | { readonly type: 'channel'; readonly name: string; readonly event: ChannelEvent }
  | { readonly type: 'invariant'; readonly result: InvariantResult };

export type DrillSide = {
  target(): Target;
  token(holder: Holder): Promise<string>;
  record(event: WorkloadEvent): void;
};

export type WorkloadSide = {
  load(): Promise<Outline>;
  setUp(isScratch: boolean): Promise<Readonly<Record<string, string>>>;
  startUsers(count: number, seed: number): Promise<void>;
  run(): void;
  stopUsers(): Promise<void>;
  checkEnd(): Promise<void>;
  checkOnce(): Promise<InvariantResult[]>;
};

type Methods = Record<string, (...args: never[]) => unknown>;

export type Ask<Other extends Methods> = <Name extends keyof Other>(
  name: Name,
  ...args: Parameters<Other[Name]>
) => Promise<Awaited<ReturnType<Other[Name]>>>;

type Message =
  | { readonly id: number; readonly name: string; readonly args: never[] }
  | { readonly id: number; readonly value?: unknown; readonly error?: string };

interface Port {
  on(event: 'message', listener: (message: Message) => void): unknown;
  send(message: object, sent: () => void): unknown;
}

/**
 * Opens two-way RPC over `port`: serves incoming calls with the methods of `own`, and returns a function that calls the
 * other process. A call never settles if the other process ends.
 */
export function openChannel<Other extends Methods>(port: Port, own: Methods): Ask<Other> {
  const waiting = new Map<number, { resolve(value: never): void; reject(error: Error): void }>();
  const send = (message: object): unknown => port.send(message, () => {});
  let lastId = 0;
  port.on('message', async (message) => {
    // Ignore other messages. A library may announce itself to any parent, as in `process.send('ready')`.
    if (typeof message?.id !== 'number') return;
    const { id } = message;
    if ('name' in message) {
      try {
        send({ id, value: await own[message.name]?.(...message.args) });
      } catch (error) {
        send({ id, error: errorMessage(error) });
      }
      return;
    }
    if (message.error === undefined) waiting.get(id)?.resolve(message.value as never);
    else waiting.get(id)?.reject(new Error(message.error));
    waiting.delete(id);
  });
  return (name, ...args) =>
    new Promise((resolve, reject) => {
      waiting.set(++lastId, { resolve, reject });
      send({ id: lastId, name, args });
    });
}
