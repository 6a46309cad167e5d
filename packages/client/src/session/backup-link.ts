import { backoffMs, randomFloat, randomInt, speaks } from '@kimberlite/base';
import type { ServerMessage } from '@kimberlite/wire/client';
import type { Link } from './connections.ts';
import { backupReadsVersion } from './feature-versions.ts';
import { isMeasured, isNearer, type LinkInput, sideClient } from './nearest.ts';
import { restartSending, type SessionState } from './session-state.ts';
import { SlowBackups } from './slow-backups.ts';

/**
 * A connection to a backup lasts between one and two times this long. Its client then tries the primary again, so
 * readers spread over all replicas that are up.
 */
const lifeMs = 30_000;
/** The pause between dials doubles while no backup answers a read. */
const redialMs = { first: 250, max: 120_000 } as const;

/** A second connection, to a random backup that is neither slow nor clearly farther than the primary. */
export class BackupLink {
  /** The connection to the backup once it can take reads, and otherwise null. */
  ready: Link | null = null;
  readonly slow = new SlowBackups();
  #link: Link | null = null;
  #endsMs = 0;
  #nextDialMs = 0;
  #dials = 0;
  #turn: number | undefined;
  readonly #state: SessionState;

  constructor(state: SessionState) {
    this.#state = state;
  }

  get isOpen(): boolean {
    return this.#link !== null;
  }

  /** Dials the next endpoint other than the primary's, unless the pause after the last dial is still running. */
  dial(primary: Link, nowMs: number): void {
    if (nowMs < this.#nextDialMs) return;
    const { policy, links, options } = this.#state;
    const others = policy.list().filter((endpoint) => endpoint !== primary.endpoint);
    this.#turn = (this.#turn ?? randomInt(options.random, 0, 65_535)) + 1;
    // With no other endpoint, dial the primary's again. If that is a balancer's address, it may lead to a backup.
    this.#link = links.open(others[this.#turn % others.length] ?? primary.endpoint, nowMs);
    this.#endsMs = nowMs + lifeMs * (1 + randomFloat(options.random));
    this.#nextDialMs = nowMs + backoffMs(redialMs.first, this.#dials++, { maxMs: redialMs.max });
  }

  /** Returns the messages of an event, or null if it belongs to another connection. */
  take(input: LinkInput, nowMs: number): readonly ServerMessage[] | null {
    const link = this.#link;
    const { options, links } = this.#state;
    if (link?.number !== input.connection) return null;
    if (input.type === 'connected' && link.sendHello(sideClient(link, options.client), links.cluster, nowMs)) return [];
    const messages = input.type === 'frame' ? options.codec.decodeServerFrame(input.frame) : null;
    if (messages?.ok !== true) {
      this.close();
      return [];
    }
    link.receivedMs = nowMs;
    for (const message of messages.value) if (this.isOpen) this.#onMessage(link, message, nowMs);
    return messages.value;
  }

  #onMessage(link: Link, message: ServerMessage, nowMs: number): void {
    const { options, links } = this.#state;
    if (message.type === 'reply' && message.reply.type === 'answer') this.#dials = 0;
    else if (message.type === 'view' && links.learn(message.view, message.primary)) restartSending(this.#state);
    else if (message.type === 'welcome') {
      const { protocolVersion } = message;
      if (protocolVersion < backupReadsVersion || !speaks(options.codec.versions, protocolVersion)) return this.close();
      if (this.slow.isAvoided(message.replica, nowMs)) return this.close();
      link.onWelcome(message, nowMs);
      link.send(link.askStatus(nowMs));
    } else if (message.type === 'status') {
      link.onStatus(message.row, nowMs);
      // Use the backup only if it is healthy, and not clearly farther than the primary is under its current load. The
      // primary's time is the better of its last two round trips, so that one stall does not decide.
      const primaryMs = Math.min(...(links.active?.samplesMs.slice(-2) ?? [0]));
      if (link.strikes > 0) this.close();
      else if (!isNearer(primaryMs, link.roundTripMs)) this.ready = link;
      else if (isMeasured(link)) this.close();
      else link.send(link.askStatus(nowMs));
    }
  }

  /**
   * Closes a link that is of no further use. A newer token may stand for another identity, so no read is sent under the
   * old one.
   */
  maintain(nowMs: number): void {
    const link = this.#link;
    if (link === null) return;
    const { options, links, timing } = this.#state;
    const isOutdated = link.welcome !== null && link.credential !== options.credentials?.current();
    const isLate = nowMs > (this.ready === null ? link.receivedMs + timing.deadLinkMs : this.#endsMs);
    if (isOutdated || isLate || link === this.slow.slowLink || link.replica === links.known?.primary) this.close();
  }

  close(): void {
    this.#link?.close();
    this.#link = this.ready = null;
  }
}
