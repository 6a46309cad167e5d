import type { ServerMessage } from '@kimberlite/wire/client';
import type { Link } from './connections.ts';
import type { ClientTiming } from './limits.ts';
import { check, isNoNearer, type LinkInput, Nearest, strikesMax } from './nearest.ts';
import { restartSending, type SessionState } from './session-state.ts';
import { queryMessage } from './sender.ts';

/** The interval between health checks of the replica that serves weak reads. */
const checkMs = 2_000;
/**
 * Health checks and the search for a nearer replica continue for this long after a non-linearizable read. A client
 * without such reads never runs them.
 */
const searchMs = 3_000;
/** The near link is closed after this long without a weak read. */
const idleMs = 300_000;
/** A `local` answer that is staler than this is discarded. The limit spans many heartbeats. */
const staleMaxUs = 1_000_000;

/**
 * Sends `local` and `at-least` queries to a replica that is clearly nearer than that of the active link, or healthy
 * while that one is not.
 *
 * The near link only ever completes a query with a result. After a refusal, an error, a stale answer or silence, the
 * query goes to the active link, so retries and failures are handled in one place. So does a `local` query whose answer
 * is older than a result that the client already had, so that the client reads its own writes.
 */
export class NearReads {
  /** When the latest weak read was issued. */
  readMs = -Infinity;
  #link: Link | null = null;
  readonly #nearest: Nearest<Link>;
  readonly #state: SessionState;
  readonly #timing: ClientTiming;

  constructor(state: SessionState) {
    const { options, policy, timing, links } = state;
    this.#state = state;
    this.#timing = timing;
    this.#nearest = new Nearest(options, policy, timing.deadLinkMs, (endpoint, nowMs) => links.open(endpoint, nowMs));
  }

  needsTicks(nowMs: number): boolean {
    return this.#link !== null || nowMs - this.readMs < searchMs;
  }

  /** Handles an event of the near link or a probe. Returns false for any other connection. */
  take(input: LinkInput, nowMs: number): boolean {
    const link = this.#link;
    const state = this.#state;
    if (link?.number !== input.connection) return this.#nearest.take(input, state.links.cluster, nowMs);
    const messages = input.type === 'frame' ? state.options.codec.decodeServerFrame(input.frame) : null;
    link.receivedMs = nowMs;
    if (messages?.ok !== true) this.#leave();
    else for (const message of messages.value) this.#onMessage(link, message, nowMs);
    return true;
  }

  #onMessage(link: Link, message: ServerMessage, nowMs: number): void {
    const { flight, calls } = this.#state;
    if (message.type === 'status') return link.onStatus(message.row, nowMs);
    link.repliedMs = nowMs;
    if (message.type === 'view') return this.#learn(message);
    if (message.type !== 'reply') return;
    const { reply } = message;
    if (reply.type !== 'answer' || (reply.staleForUs !== undefined && (reply.staleForUs ?? Infinity) > staleMaxUs)) {
      return this.#doubt(link, nowMs);
    }
    const query = flight.queries.get(reply.query);
    if (query === undefined) return;
    const isUsable = query.call.level.type !== 'local' || (link.strikes === 0 && reply.op >= query.seenOp);
    const answer = this.#state.dialect.decodeAnswer(reply.body);
    if (isUsable && answer.ok && answer.value.ok) {
      flight.queries.take(reply.query);
      flight.noteOp(reply.op);
      const { op, staleForUs = null } = reply;
      return calls.settle(query.call, { type: 'answer', answer: answer.value.value, op, staleForUs });
    }
    // Repeat the query on the active link. This replica may not have the client's latest write or the table yet, or may
    // run an older release.
    query.near = null;
    flight.resendWanted = true;
  }

  /**
   * Learns of a new view from the nearer replica too, because a deposed primary that is cut off never tells the client
   * of its successor.
   */
  #learn({ view, primary }: Extract<ServerMessage, { type: 'view' | 'welcome' }>): void {
    if (this.#state.links.learn(view, primary)) restartSending(this.#state);
  }

  /** Suspends the near link until a later status shows it healthy. */
  #doubt(link: Link, nowMs: number): void {
    if (link.strikes === 0 && !link.isAsked) link.askedMs = nowMs;
    link.strikes ||= 1;
  }

  /** Leaves a replica that has gone silent. Call it only from `tick`, when the sockets have been read. */
  checkSilence(nowMs: number): void {
    const link = this.#link;
    const timing = this.#timing;
    if (link === null) return;
    const { flight } = this.#state;
    const beforeMs = nowMs - flight.adaptedMs(timing.silenceMs, nowMs);
    if (link.isAsked && nowMs - Math.max(link.askedMs, link.receivedMs) > timing.deadLinkMs) this.#leave();
    else if (
      link.repliedMs < beforeMs &&
      flight.queries.values().some(({ near, sentMs }) => near === link && sentMs < beforeMs)
    )
      this.#doubt(link, nowMs);
  }

  /** Maintains the near link, and sends it the waiting weak reads. */
  pump(nowMs: number): void {
    const { calls, flight, sender } = this.#state;
    this.#maintain(nowMs);
    const link = this.#link;
    if (link === null) return;
    if (link.strikes > 0) return this.#recall();
    if (calls.queuedWeak === 0 || !flight.hasQueryCapacity()) return;
    const messages = [];
    for (const call of calls.queue.weak()) {
      if (call.isPinned || !flight.hasQueryCapacity()) continue;
      const query = flight.addQuery(call);
      calls.place(call, query);
      query.near = link;
      query.sentMs = nowMs;
      messages.push(queryMessage(sender.session, query));
    }
    link.send(messages);
  }

  #maintain(nowMs: number): void {
    const { links, version } = this.#state;
    const { active } = links;
    const link = this.#link;
    const nearest = this.#nearest;
    const quietMs = nowMs - this.readMs;
    if (link !== null) {
      const isRedundant = active !== null && isNoNearer(link, active);
      if (isRedundant || this.#isOutdated(link) || link.strikes >= strikesMax || quietMs > idleMs) this.#leave();
    }
    const current = this.#link ?? active;
    if (current === null || quietMs >= searchMs) return nearest.stop();
    if (active !== null) {
      // Never rate the active link's replica as slow, because the client's own calls delay that link's round trips.
      active.usualMs = Infinity;
      active.slowMs = 0;
      check(active, idleMs, nowMs);
    }
    const better = nearest.seek(current, checkMs, nowMs, active?.endpoint);
    if (!better?.welcome) return;
    // Do not move to a node that was rolled back to an older release, because it would reject compact queries.
    if (better.version < version.needed || this.#isOutdated(better)) return better.close();
    this.#leave();
    this.#link = better;
    this.#learn(better.welcome);
  }

  /**
   * Whether the link logged in with an earlier token. The new token may stand for another identity, so no read is sent
   * under the old one.
   */
  #isOutdated(link: Link): boolean {
    return link.credential !== this.#state.options.credentials?.current();
  }

  /** Hands the unanswered queries to the active link. */
  #recall(): void {
    const { flight } = this.#state;
    for (const query of flight.queries.values()) {
      if (query.near === null || query.near !== this.#link) continue;
      query.near = null;
      flight.resendWanted = true;
    }
  }

  #leave(): void {
    this.#link?.close();
    this.#recall();
    this.#link = null;
  }

  close(): void {
    this.#leave();
    this.#nearest.stop();
  }
}
