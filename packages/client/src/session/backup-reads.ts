import type { ClientMessage } from '@kimberlite/wire/client';
import { BackupLink } from './backup-link.ts';
import type { Call, QueryInFlight } from './call-records.ts';
import type { Link } from './connections.ts';
import { backupReadsVersion } from './feature-versions.ts';
import { onReply } from './on-reply.ts';
import { noSession, queryMessage, type Route } from './sender.ts';
import type { SessionState } from './session-state.ts';
import type { SessionInput } from './session-types.ts';

/**
 * The client asks the primary whether it is busy at most once in this time. Reads also stay at the primary for this
 * long after they could not use the backup, for example because a write was in flight.
 */
const periodMs = 1_000;
/**
 * A client considers reading from a backup only if it makes this many reads within `countMs`. Fewer are not worth a
 * status request and a second connection.
 */
const readsMinDefault = 50;
const countMs = 5_000;
/**
 * Before reads move to a backup, those at the primary must finish. The client gives up the move once one of them is
 * this old, or older while replies are slow.
 */
const drainMs = 100;
/**
 * Another backup is tried after this many refusals by the current one. Reads that are refused together count once,
 * because the first refusal moves all of them to the primary.
 */
const refusalsMax = 3;

/**
 * Moves a client's linearizable reads from a busy primary to a backup.
 *
 * All ordered calls in flight are on one connection, which keeps their order. Reads therefore move only when the
 * primary has none of the client's calls. Before any call goes to the primary again, the backup's unanswered reads are
 * sent there and its answers ignored.
 */
export class BackupReads {
  readonly #state: SessionState;
  readonly #backup: BackupLink;
  readonly #readsMin: number;
  /** The link to the backup while linearizable reads are going there, or null while they go to the primary. */
  #used: Link | null = null;
  #outbox: ClientMessage[] = [];
  /** The reads since `countedMs`. */
  #reads = 0;
  #countedMs: number | undefined;
  #readsOften = false;
  #stayUntilMs = 0;
  /** The time of the latest input that can settle a read. */
  #inputMs = 0;

  constructor(state: SessionState, readsMin = readsMinDefault) {
    this.#state = state;
    this.#backup = new BackupLink(state);
    this.#readsMin = readsMin;
    state.sender.route = (call, nowMs) => this.#route(call, nowMs);
  }

  get needsTicks(): boolean {
    return this.#backup.isOpen;
  }

  /**
   * Is given every input of the session except new calls. Returns true if the input was an event of the backup's link,
   * and so has been handled.
   */
  take(input: SessionInput, nowMs: number): boolean {
    const used = this.#used;
    this.#inputMs = nowMs;
    if (input.type === 'tick' && used !== null && this.#isSilent(used, nowMs)) this.#backup.close();
    const messages = 'connection' in input ? this.#backup.take(input, nowMs) : null;
    for (const message of messages ?? []) {
      if (used === null || message.type !== 'reply' || !('query' in message.reply)) continue;
      if (this.#state.flight.queries.get(message.reply.query)?.near !== used) continue;
      if (message.reply.type === 'answer') onReply(this.#state, used, message.reply, nowMs);
      else if (++used.strikes < refusalsMax) this.#recall(nowMs);
      else {
        this.#backup.close();
        break;
      }
    }
    this.#maintain(nowMs);
    return messages !== null;
  }

  /** Ends a step, and sends its reads. */
  flush(): void {
    this.#backup.slow.stepped(this.#inputMs);
    // Close now if the session has no connection and no calls, because it may get no more ticks.
    if (this.#state.links.active === null && this.#state.calls.size === 0) this.close();
    if (this.#outbox.length > 0) this.#used?.send(this.#outbox.splice(0));
  }

  close(): void {
    this.#backup.close();
  }

  #route(call: Call, nowMs: number): Route {
    const { flight, links } = this.#state;
    const primary = links.toPrimary();
    const isRead = call.type === 'query';
    if (call.level.type !== 'linearizable' || primary === null || (isRead && !flight.hasQueryCapacity()))
      return 'primary';
    this.#maintain(nowMs);
    if (isRead && flight.requests.size > 0) this.#stayUntilMs = nowMs + periodMs;
    if (isRead && nowMs >= this.#stayUntilMs) {
      const link = this.#backup.ready;
      if (link === null) this.#countRead(primary, call, nowMs);
      else if (this.#used === link || this.#ordered().length === 0) return this.#send(link, call, nowMs);
      else if (nowMs - (this.#ordered()[0]?.sentMs ?? 0) < flight.adaptedMs(drainMs, nowMs)) return 'wait';
      else this.#stayUntilMs = nowMs + periodMs;
    }
    this.#recall(nowMs);
    return flight.resendWanted ? 'recalled' : 'primary';
  }

  #send(link: Link, call: Call, nowMs: number): Route {
    const { flight, calls } = this.#state;
    const query = flight.addQuery(call);
    calls.place(call, query);
    query.near = this.#used = link;
    query.sentMs = nowMs;
    this.#backup.slow.sent(call, link, nowMs);
    this.#outbox.push(queryMessage(noSession, query));
    return 'sent';
  }

  /**
   * Counts a read that goes to the primary. A client that reads often asks whether the primary is busy, and if so dials
   * a backup.
   */
  #countRead(primary: Link, call: Call, nowMs: number): void {
    this.#backup.slow.sent(call, null, nowMs);
    if (this.#backup.isOpen || primary.version < backupReadsVersion) return;
    if (primary.isBusy && nowMs - primary.askedMs < countMs) {
      primary.isBusy = false;
      if (this.#readsOften) this.#backup.dial(primary, nowMs);
    }
    this.#countedMs ??= nowMs;
    if (++this.#reads < this.#readsMin || nowMs - this.#countedMs < periodMs) return;
    this.#readsOften = nowMs - this.#countedMs < countMs;
    if (this.#readsOften) this.#state.links.askStatus(nowMs);
    this.#reads = 0;
    this.#countedMs = nowMs;
  }

  #maintain(nowMs: number): void {
    this.#backup.maintain(nowMs);
    if (this.#used !== this.#backup.ready) this.#recall(nowMs);
  }

  /**
   * Whether the backup has sent nothing for too long while a read waits. Only a tick checks this, because the sockets
   * have been read by then.
   */
  #isSilent(link: Link, nowMs: number): boolean {
    const { flight, timing } = this.#state;
    const beforeMs = nowMs - flight.adaptedMs(timing.silenceMs, nowMs);
    return link.receivedMs < beforeMs && this.#ordered().some(({ sentMs }) => sentMs < beforeMs);
  }

  #ordered(): readonly QueryInFlight[] {
    return this.#state.flight.queries.values().filter(({ call }) => call.level.type === 'linearizable');
  }

  /** Hands the unanswered reads to the primary's link. */
  #recall(nowMs: number): void {
    const used = this.#used;
    if (used === null) return;
    this.#used = null;
    this.#outbox = [];
    const reads = this.#ordered();
    if (reads.length === 0) return;
    for (const read of reads) read.near = null;
    if (used === this.#backup.ready) used.send(reads.map(({ query }) => ({ type: 'cancel-query', query })));
    this.#state.flight.resendWanted = true;
    this.#stayUntilMs = nowMs + periodMs;
  }
}

/**
 * A session is given a factory for `BackupReads` instead of importing the class, so that browser bundles can leave it
 * out.
 */
export interface BackupReadsOption {
  readonly backupReads?: ((state: SessionState) => BackupReads) | undefined;
}
