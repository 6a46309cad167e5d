import type { ReplicaId } from '@kimberlite/base';
import type { Disk, LogMark } from '@kimberlite/log';
import type { ClockReading, Effect, ReplicaMark, TimerName } from '@kimberlite/vsr';
import type { ActionPort } from './action-port.ts';

/** Identifies a client connection. Ids are never reused. */
export type ConnectionId = number;

/** Sends frames to peers. A full or missing connection drops them, and the protocol retransmits. */
export interface Network {
  readonly send: (to: ReplicaId, frame: Uint8Array) => void;
  /** Transmits buffered frames now, because reads may block the process for long. Omit it if `send` buffers nothing. */
  readonly flush?: () => void;
  /** Sends the buffered frames now. Unlike `flush`, it assumes that the event loop keeps running. */
  readonly transmit?: () => void;
  /** Asks the peers to extend their failure timeouts, because this process may block, at most for `pauseMs` if it is given. */
  readonly expectPause?: (pauseMs?: number) => void;
  /** Reports the durable incarnation and view of a message's sender. Omit it if no peer history is kept. */
  readonly heard?: (from: ReplicaId, incarnation: number, view: number) => void;
  /**
   * Returns the protocol version negotiated with a peer.
   * @default the codec's newest version
   */
  readonly versionTo?: (to: ReplicaId) => number;
  /**
   * Reports the peer addresses in the log, by replica. An empty address means the configured one. Omit it if the
   * transport has no addresses.
   */
  readonly meet?: (addresses: readonly string[]) => void;
}

/** Sends frames to connected clients. */
export interface Clients {
  readonly send: (connection: ConnectionId, frame: Uint8Array) => void;
  /** Bytes that were sent and wait for the client to read them; 0 for a closed connection. */
  readonly waitingBytes: (connection: ConnectionId) => number;
  /** Set if the client can reach the cluster only at this URL, which leads to any member. */
  readonly publicEndpoint?: (connection: ConnectionId) => string | undefined;
  /** If the connection awaits actions, returns true, refuses further ones, and closes it after their results. */
  readonly closeAfterActions?: (connection: ConnectionId, reason: string) => boolean;
  /** Ends a connection that broke the protocol; the reason is for the log and the close frame. */
  readonly close: (connection: ConnectionId, reason: string) => void;
}

export interface Clock {
  readonly read: () => ClockReading;
}

/**
 * The replica's timers and the host's own: `space` rechecks a full disk, `scrub` continues the scrub, `watch`
 * reviews all watches, `watch-drain` resumes those that waited for their connection, `live-call` ends the pauses of
 * live calls, `presence` updates who is present and sends keep-alives, and `actions` drives the dispatcher of started
 * actions.
 */
export type HostTimer = TimerName | 'space' | 'scrub' | 'watch' | 'watch-drain' | 'live-call' | 'presence' | 'actions';

/** Calls the host's `timerFired(name)` once after the delay unless set again or cancelled. */
export interface Timers {
  readonly set: (timer: HostTimer, delayMs: number) => void;
  readonly cancel: (timer: HostTimer) => void;
  /** Runs a callback after the current input, so that the work of one event-loop iteration can be batched. */
  readonly defer: (callback: () => void) => void;
  /**
   * Reports that a call has begun to wait for the disk or the peers. This is the best moment for background work,
   * because the call is waiting anyway.
   */
  readonly noteCallWaits?: () => void;
}

/** A `write` is a request of one or more commands, and a `read` is a query. */
export type RequestKind = 'write' | 'read';

/** Records counters and gauges. A name ends with its unit. */
export interface Metrics {
  readonly count: (name: string, by: number) => void;
  readonly gauge: (name: string, value: number) => void;
  /** Adds a gauge that is computed only when the metrics are read. */
  readonly watchGauge?: (name: string, read: () => number) => void;
  /** Records the time from a request's arrival to its reply. Without it the host does not time requests. */
  readonly observeRequest?: (kind: RequestKind, durationUs: number) => void;
}

/** The logger for operator messages. It is unrelated to the write-ahead log. */
export interface Logger {
  readonly write: (
    level: 'debug' | 'info' | 'warn' | 'error',
    message: string,
    fields: Record<string, unknown>,
  ) => void;
}

/** @deprecated Use {@link Logger}. */
export type Journal = Logger;

/**
 * The effects of one op. `isOld` means that the op was in the log before this boot, so its notifications may already
 * have been sent. It covers more ops than `replay`, which relies on the superblock's rarely written commit number.
 */
export type AppliedOp<E = unknown> = Extract<Effect<E>, { readonly type: 'apply-effects' }> & {
  readonly isOld: boolean;
};

/** Executes the state machine's effects other than replies, for each committed op in order. */
export interface AppliedEffects<E = unknown> {
  execute(applied: AppliedOp<E>): void;
}

/** The garbage-collected heap, and the limit of the memory around it. */
export interface Heap {
  /** The process aborts when live data nears this size. */
  readonly limitBytes: number;
  /**
   * The system kills the process when its resident size reaches this.
   * @default Infinity
   */
  readonly memoryLimitBytes?: number;
  /** Includes garbage. */
  readonly usedBytes: () => number;
  /**
   * Bytes of array buffers, which are outside the heap. Includes garbage. Without it, bulk writes never wait for
   * memory.
   */
  readonly bufferBytes?: () => number;
  /** Collects garbage and later reports what survived. The host asks for one collection at a time. */
  readonly collect: (done: (liveBytes: number) => void) => void;
}

/** All I/O of a host. The node and the simulator each implement it. `E` is the type of the state machine's effects. */
export interface Ports<E = unknown> {
  readonly network: Network;
  readonly clients: Clients;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly metrics: Metrics;
  /** The logger. The field keeps its released name. */
  readonly journal: Logger;
  readonly applied: AppliedEffects<E>;
  /** Measures the process's memory. If absent, the host does not refuse writes to protect memory or disk space. */
  readonly heap?: Heap;
  /** Runs the application's actions. If absent, started actions wait while this replica is the primary. */
  readonly actions?: ActionPort | undefined;
  /** Runs a slice of the work for one topic's watches and live queries, and records its time. */
  readonly timeWatches?: ((topic: string, slice: () => number) => number) | undefined;
  /** Records which notable branches ran, for test coverage. */
  readonly mark?: (name: ReplicaMark | LogMark) => void;
  /** This replica was removed from the cluster, and has stopped. */
  readonly removed?: () => void;
  /**
   * Reports that the replica cannot continue: a broken invariant, failed sync or bad disk. A node exits; the simulator
   * records the failure.
   */
  readonly fatal: (error: Error) => void;
}
