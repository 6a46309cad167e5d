import { Connections } from './connections.ts';
import { type ClientTiming, defaultTiming } from './limits.ts';
import type { Dialect } from './dialect.ts';
import { PendingCalls } from './pending-calls.ts';
import type { ReconnectPolicy } from './reconnect-policy.ts';
import { TunnelPolicy } from './tunnel-policy.ts';
import { Refusals } from './refusals.ts';
import { RequestsInFlight } from './requests-in-flight.ts';
import type { ReturnedSizes } from './returned-sizes.ts';
import { Sender } from './sender.ts';
import type { SessionOptions, SessionOutput } from './session-types.ts';
import { VersionInForce } from './version-in-force.ts';

/** What the handlers of a session's inputs share. */
export interface SessionState {
  readonly options: SessionOptions;
  readonly dialect: Dialect;
  readonly timing: ClientTiming;
  readonly emit: (output: SessionOutput) => void;
  readonly policy: ReconnectPolicy;
  readonly links: Connections;
  readonly calls: PendingCalls;
  readonly flight: RequestsInFlight;
  readonly sender: Sender;
  readonly refusals: Refusals;
  readonly version: VersionInForce;
  /** Whether any handshake has completed. */
  welcomed: boolean;
  /** Time since the active connection last replied, not counting stalls of this process. */
  listenedMs: number;
  /** The highest op that the client had seen when it last reported a rollback. */
  rolledBackOp: number;
  /** The position of the latest notice. */
  noticedPosition: number;
  /** The texts already reported for that position. One command can cause several notices. */
  readonly noticed: Set<string>;
}

export function createSessionState(
  options: SessionOptions,
  dialect: Dialect,
  sizes: ReturnedSizes | undefined,
  emit: SessionState['emit'],
): SessionState {
  const timing = { ...defaultTiming, ...options.timing };
  const { endpoints, random, forwarding, requiresTls } = options;
  const policy = new TunnelPolicy(endpoints, timing, random, forwarding, requiresTls);
  const flight = new RequestsInFlight(timing, { hasher: options.hasher, ...dialect });
  const links = new Connections(options, policy, timing, flight, emit);
  const calls = new PendingCalls(emit, sizes, dialect.compactBytes);
  return {
    options,
    dialect,
    timing,
    emit,
    policy,
    links,
    calls,
    flight,
    sender: new Sender(options, links, calls, flight, timing.resendMs),
    refusals: new Refusals(timing, random),
    version: new VersionInForce(),
    welcomed: false,
    listenedMs: 0,
    rolledBackOp: 0,
    noticedPosition: 0,
    noticed: new Set(),
  };
}

/** After a change of view or of active connection, earlier transmissions and refusals no longer apply. */
export function restartSending({ refusals, sender }: SessionState): void {
  refusals.startOver();
  sender.loseWire();
}
