import { unreachable } from '@kimberlite/base';
import type { BackupReads, BackupReadsOption } from './backup-reads.ts';
import type { Link } from './connections.ts';
import { abortedText, closedFailure, closedText } from './failure.ts';
import { compactRequestsVersion, leadingStatusVersion, shapedCallsVersion } from './feature-versions.ts';
import { expire, giveUp, requireToken } from './give-up.ts';
import { idleTickMs, restTickMs, stallMs, tickMs, waitTickMs } from './limits.ts';
import { tableDialect, type Dialect } from './dialect.ts';
import { NearReads } from './near-reads.ts';
import { onFrame } from './on-frame.ts';
import { ReturnedSizes } from './returned-sizes.ts';
import { noSession } from './sender.ts';
import { createSessionState, restartSending, type SessionState } from './session-state.ts';
import type { ClientSession, SessionInput, SessionOptions, SessionOutput, SessionView } from './session-types.ts';
import type { VersionRequests } from './version-in-force.ts';

const empty: readonly SessionOutput[] = [];
/** The part of the silence timeout after which the client asks whether its node still leads. */
const askShare = 0.6;
/**
 * Replaces `askShare` while replies are quick. Asking sooner would reveal little, because a primary that has lost its
 * backups claims to lead for another 150 ms.
 */
const quickAskShare = 0.75;
/** The most that slow replies multiply `waitTickMs` by. */
const slowdownMax = 3;

/**
 * One client of a cluster as a state machine: it takes calls and frames, and returns frames and results.
 *
 * A failed command is `not-applied` only if every transmission of its request number was refused. Otherwise the same
 * request is sent again until its outcome is known or the caller gives up.
 */
export class Session {
  readonly state: SessionState;
  /**
   * Whether the session dials only while it has a call. A cluster that a tenant has left is not dialled needlessly: it
   * may be retired, or may refuse the token, which all sessions would then stop using.
   */
  declare isSpare?: boolean;
  readonly #versionRequests: VersionRequests | undefined;
  readonly #near: NearReads;
  readonly #backupReads: BackupReads | undefined;
  #outputs: SessionOutput[] = [];
  #advancedMs = 0;
  #closed = false;

  constructor(options: SessionOptions & BackupReadsOption, dialect: Dialect, sizes?: ReturnedSizes) {
    this.state = createSessionState(options, dialect, sizes, (output) => this.#outputs.push(output));
    this.#versionRequests = dialect.VersionRequests && new dialect.VersionRequests();
    this.#near = new NearReads(this.state);
    this.#backupReads = options.backupReads?.(this.state);
  }

  step(input: SessionInput, nowMs: number): readonly SessionOutput[] {
    if (this.#closed) return refuseClosed(input);
    this.#take(input, nowMs);
    this.state.sender.flush();
    this.#backupReads?.flush();
    if (this.#outputs.length === 0) return empty;
    const outputs = this.#outputs;
    this.#outputs = [];
    return outputs;
  }

  tickInMs(): number | null {
    const { calls, links, welcomed } = this.state;
    if (this.#closed || this.#isResting()) return null;
    if (links.scout !== null || !welcomed) return tickMs;
    if (calls.size > 0) return pendingTickMs(this.state, this.#advancedMs);
    if (links.toPrimary() === null) return idleTickMs;
    const hasWork = links.lacksMembers() || links.seeksShortcut() || this.#near.needsTicks(this.#advancedMs);
    return hasWork || this.#backupReads?.needsTicks ? restTickMs : null;
  }

  /** Whether the primary is connected, and has not fallen silent since a call. */
  isConnected(nowMs: number): boolean {
    const { links, timing } = this.state;
    const link = links.toPrimary();
    return link !== null && nowMs - Math.max(link.unansweredMs, link.receivedMs) < 2 * timing.deadLinkMs;
  }

  look(): SessionView {
    const { policy, links, sender, calls } = this.state;
    const { known, active } = links;
    return {
      endpoints: policy.list(),
      members: policy.known(),
      cluster: links.cluster,
      connectedTo: active === null ? null : (policy.viaOf(active.endpoint) ?? active.endpoint),
      view: known?.view ?? null,
      primary: known?.primary ?? null,
      registered: sender.session !== noSession,
      pending: calls.size,
      troubles: policy.troubles(),
    };
  }

  #take(input: SessionInput, nowMs: number): void {
    const { state } = this;
    const near = this.#near;
    const { links } = state;
    const isCall = input.type === 'query' || input.type === 'command';
    if (!isCall && (this.#backupReads?.take(input, nowMs) || ('connection' in input && near.take(input, nowMs))))
      return this.#advance(nowMs);
    if (input.type === 'query' && input.level.type !== 'linearizable' && !input.isPinned && state.options.nearest) {
      near.readMs = nowMs;
    }
    switch (input.type) {
      case 'command':
      case 'query':
        this.#versionRequests?.noteCall();
        return state.calls.take(input, nowMs + (input.timeoutMs ?? state.timing.callTimeoutMs));
      case 'decide':
        return state.calls.decide(input.call, input.query);
      case 'abort':
        return giveUp(state, state.calls.find(input.call), 'Aborted', abortedText);
      case 'flush':
        return this.#advance(nowMs);
      case 'tick':
        expire(state, nowMs, true);
        near.checkSilence(nowMs);
        return this.#advance(nowMs);
      case 'connected': {
        const link = links.find(input.connection);
        if (link !== null) links.connected(link, nowMs);
        return;
      }
      case 'disconnected': {
        const link = links.find(input.connection);
        if (link !== null && links.ended(link, input.reason, nowMs)) state.sender.loseWire();
        return this.#advance(nowMs);
      }
      case 'frame':
        onFrame(state, input.connection, input.frame, nowMs);
        return this.#advance(nowMs);
      case 'close':
        return this.#close();
      default:
        return unreachable(input);
    }
  }

  /** Expires calls, maintains the connections, and sends whatever can be sent. */
  #advance(nowMs: number): void {
    const { state } = this;
    const { calls, flight, links, sender } = state;
    state.listenedMs += Math.min(nowMs - this.#advancedMs, stallMs);
    this.#advancedMs = nowMs;
    expire(state, nowMs, false);
    requireToken(state);
    flight.advance();
    flight.roundTripMs = links.active?.roundTripMs ?? 0;
    if (links.retireOutdated(nowMs)) sender.loseWire();
    if (this.#isResting()) return links.closeAll();
    if (calls.size === 0) links.releaseQuiet();
    const isFailing = checkActive(state, nowMs);
    if (links.maintain(nowMs, isFailing, isFailing && flight.hasWeakQuery())) restartSending(state);
    sender.loseLate(nowMs);
    if (this.#versionRequests?.shouldAsk(state.version, links.active?.version ?? 0, nowMs)) links.askStatus(nowMs);
    this.#near.pump(nowMs);
    if (!state.refusals.isPaused(nowMs) && !links.isDraining()) sender.pump(nowMs);
  }

  #isResting(): boolean | undefined {
    return this.isSpare && !this.state.calls.size && !this.state.links.active;
  }

  #close(): void {
    const { state } = this;
    for (const call of state.calls.values()) giveUp(state, call, 'Closed', closedText);
    state.links.closeAll();
    this.#near.close();
    this.#backupReads?.close();
    state.sender.discard();
    this.#closed = true;
  }
}

/**
 * The time until the next tick while calls are pending. It grows when replies are slow, because the ticks of many
 * sessions would slow a busy process further.
 */
function pendingTickMs({ calls, links, refusals, flight, timing }: SessionState, nowMs: number): number {
  if (links.toPrimary() === null || refusals.last !== null || refusals.isPaused(nowMs)) return tickMs;
  const slowdown = flight.adaptedMs(timing.silenceMs, nowMs) / timing.silenceMs || 1;
  // Tick quickly as the silence timeout nears, so that it is noticed on time. The connection to the next primary should
  // be ready when its view starts.
  const waited = (nowMs - (links.active as Link).unansweredMs) / timing.silenceMs;
  if (slowdown === 1 && waited > askShare && waited <= 1) return tickMs;
  const waitMs = waitTickMs * Math.min(Math.floor(slowdown), slowdownMax);
  return calls.nextDeadlineMs > nowMs + 2 * waitMs ? waitMs : tickMs;
}

/**
 * Probes a slow primary. Returns whether the active connection is missing, refuses calls, or is silent with calls in
 * flight.
 */
function checkActive({ links, refusals, timing, sender, flight, listenedMs }: SessionState, nowMs: number): boolean {
  const { active } = links;
  if (active === null) return true;
  if (refusals.isNodeSpecific) return true;
  const silenceMs = flight.adaptedMs(timing.silenceMs, nowMs);
  // Do not suspect the node until this process has listened long enough, not counting its own stalls. If the process is
  // saturated, extra connections would only slow both sides further.
  if (listenedMs < askShare * timing.silenceMs) return false;
  const waitingMs = Math.min(active.unansweredMs, sender.registrationSentMs ?? nowMs, flight.oldestSentMs());
  const silentMs = nowMs - Math.max(active.repliedMs, waitingMs);
  const askMs = Math.max(askShare * silenceMs, quickAskShare * timing.silenceMs);
  if (silentMs <= askMs) return false;
  // Asking a slow primary whether it still leads costs far less than dialling the other nodes.
  const isDue = nowMs - active.askedMs > (active.leadingMs < active.askedMs ? askMs : timing.deadLinkMs / 2);
  if (isDue && active.version >= leadingStatusVersion) links.askStatus(nowMs);
  // Trust the node only if it has confirmed recently, and since this wait began, that it is still the primary.
  if (active.leadingMs > Math.max(waitingMs, nowMs - timing.deadLinkMs)) return false;
  return silentMs > silenceMs && listenedMs >= timing.silenceMs;
}

function refuseClosed(input: SessionInput): readonly SessionOutput[] {
  if (input.type !== 'command' && input.type !== 'query') return empty;
  return [{ type: 'settled', call: input.call, result: { type: 'failure', failure: closedFailure() } }];
}

/**
 * The forms of calls that a session's cluster accepts. They are not methods of `Session`, because a client of functions
 * does not need them.
 */
export const acceptedForms = ({ state: { version } }: Session): AcceptedForms => ({
  acceptsCompact: () => version.known >= compactRequestsVersion,
  acceptsShapes: () => version.known >= shapedCallsVersion,
  acceptsTypes: () => version.acceptsTypes,
});
export type AcceptedForms = Pick<ClientSession, 'acceptsCompact' | 'acceptsShapes' | 'acceptsTypes'>;

/** Creates a session without sockets or timers, for simulators and custom transports. Applications use `connect`. */
export const createClientSession = (options: SessionOptions): ClientSession => {
  const session = new Session(options, tableDialect, new ReturnedSizes());
  return Object.assign(session, acceptedForms(session));
};
