import {
  backoffMs,
  type ClientId,
  clientId,
  type ClusterId,
  encodeUtf8,
  type ReplicaId,
  type View,
} from '@kimberlite/base';
import type { ServerMessage } from '@kimberlite/wire/client';
import type { Credential } from './credentials.ts';
import { type ClientTiming, stallMs } from './limits.ts';
import { StallDetector } from './process-stall.ts';
import type { ReconnectPolicy } from './reconnect-policy.ts';
import type { RequestsInFlight } from './requests-in-flight.ts';
import type { ConnectionNumber, SessionOptions, SessionOutput } from './session-types.ts';

type Welcome = Extract<ServerMessage, { type: 'welcome' }>;

/** A connection, from the dial to its end. */
export interface Link {
  readonly number: ConnectionNumber;
  readonly endpoint: string;
  /** Dialled with a request to forward it. */
  readonly isForwarded: boolean;
  /** What was known of the primary when it was dialled. */
  readonly known: Connections['known'];
  phase: 'dialling' | 'greeting' | 'ready';
  /** When the phase began. */
  sinceMs: number;
  /** When it was dialled, opened, or said something last. */
  heardMs: number;
  /** When it said anything but its status, which also one tells that can do nothing for anybody. */
  saidMs: number;
  /** When the first call went there that it has said nothing after, whether or not anybody waits any more; infinity: none did. */
  unheardMs: number;
  /** Who is at the other end; null before the welcome. */
  replica: ReplicaId | null;
  /** What was agreed on with it, by its welcome. */
  version: number;
  /** When it was asked for its status last. */
  askedMs: number;
  /** It has not told that yet. */
  isAsked: boolean;
  /** What its hello carried. */
  credential?: Credential;
  /** When it stopped taking new calls because a newer token arrived. */
  outdatedMs?: number;
}

/** So many times longer than others a dial that is late may take, while those others are tried. */
const lateFactor = 10;
/** Bytes of a request that a line is first expected to carry in a second: with more patience a dead one would be left later. */
const slowLineBytes = 500_000;
/** After so many connections that went silent a line is taken for no slower: over a minute for the largest request. */
const silencesMax = 5;
/** How often the pause between a forwarded client's direct dials doubles: from a second to about a minute. */
const shortcutDoublingsMax = 6;

/**
 * Which connections there are and which of them requests go to. Mostly two: the active one, and a scout that
 * looks for the primary while the active one is missing, is not the primary, or has gone quiet. The active one is
 * given up only for a better one, so news of a view change reaches the client by whichever link hears it first.
 */
export class Connections {
  active: Link | null = null;
  scout: Link | null = null;
  /** The latest view anybody spoke of. Only durable views are spoken of. */
  known: { readonly view: View; readonly primary: ReplicaId } | null = null;
  cluster: ClusterId | null = null;
  private readonly policy: ReconnectPolicy;
  private readonly timing: ClientTiming;
  private readonly flight: RequestsInFlight;
  private readonly options: SessionOptions;
  private readonly emit: (output: SessionOutput) => void;
  private nextNumber = 1;
  /** A session with a scout is told the time every few milliseconds. */
  private readonly stalls = new StallDetector(stallMs);
  /** Connections that were given up for their silence since a request was answered at once. */
  private silences = 0;
  /** The members were asked for, so many times in vain. */
  private askedMs = Number.NEGATIVE_INFINITY;
  private askedInVain = 0;
  /**
   * Was the active one, and went quiet: dead, or only slow. A large answer is heard once all of it is there, and would begin anew
   * on one connection after the other.
   */
  private quiet: Link | null = null;
  /** Not welcomed in time: nobody is there, or the line is slow, and then the next dial would take as long again. */
  private late: Link | null = null;
  /** A direct dial to the primary beside a forwarded active link, which it replaces if it succeeds. */
  private shortcut: Link | null = null;
  /** Such dials since the active link became active, and when the last one ended. */
  private shortcuts = 0;
  private shortcutMs = 0;

  constructor(
    options: SessionOptions,
    policy: ReconnectPolicy,
    timing: ClientTiming,
    flight: RequestsInFlight,
    emit: (output: SessionOutput) => void,
  ) {
    this.options = options;
    this.policy = policy;
    this.timing = timing;
    this.flight = flight;
    this.emit = emit;
  }

  find(number: ConnectionNumber): Link | null {
    return (
      [this.active, this.scout, this.quiet, this.late, this.shortcut].find((link) => link?.number === number) ?? null
    );
  }

  isPrimary(link: Link | null): boolean {
    return link !== null && link.phase === 'ready' && this.known !== null && link.replica === this.known.primary;
  }

  /** The active link if requests may go there. */
  toPrimary(): Link | null {
    return this.isPrimary(this.active) ? this.active : null;
  }

  connected(link: Link, nowMs: number): void {
    const credential = this.options.credentials?.current();
    if (credential === null) return void this.drop(link, null, nowMs);
    if (credential !== undefined) link.credential = credential;
    link.phase = 'greeting';
    link.sinceMs = nowMs;
    link.heardMs = nowMs;
    const { cluster } = this;
    const client = this.clientFor(credential?.identityChanges ?? 0);
    const { newest: protocolVersion, oldest: protocolVersionOldest } = this.options.codec.versions;
    const hello = { type: 'hello', protocolVersion, protocolVersionOldest, client, cluster } as const;
    const frame = this.options.codec.encodeClientFrame([{ ...hello, ...credential?.reveal() }]);
    this.emit({ type: 'send', connection: link.number, frame });
  }

  /** A client that returns to an earlier identity must not find that identity's old session, whose numbers are used. */
  private clientFor(identityChanges: number): ClientId {
    const { client, hasher } = this.options;
    return identityChanges === 0 ? client : clientId(hasher(encodeUtf8(`${client}/${identityChanges}`)));
  }

  /**
   * Closes the connections if there is a newer token, and returns true if it did. It first waits for replies in flight:
   * a repeated query could see later writes, and a new identity cannot learn the outcomes of the old one.
   */
  retireOutdated(nowMs: number): boolean {
    const { active } = this;
    const newest = this.options.credentials?.current();
    if (active === null) return false;
    if (newest && newest !== active.credential) active.outdatedMs ??= nowMs;
    if (active.outdatedMs === undefined) return false;
    const isDrained = this.flight.oldestSentMs() === Number.POSITIVE_INFINITY;
    if (!isDrained && nowMs - active.outdatedMs < this.timing.deadLinkMs) return false;
    this.closeAll();
    return true;
  }

  welcomed(link: Link, welcome: Welcome, nowMs: number): void {
    if (link.credential !== undefined) this.options.credentials?.accepted(link.credential);
    this.cluster ??= welcome.cluster;
    link.phase = 'ready';
    link.sinceMs = nowMs;
    link.replica = welcome.replica;
    link.version = welcome.protocolVersion;
    this.policy.greeted(link.endpoint, welcome, nowMs);
    this.learn(welcome.view, welcome.primary);
  }

  /** True when that was news. */
  learn(view: View, primary: ReplicaId): boolean {
    // The primary of view 0 is replica 0; a node that has not booted yet says view 0 and names itself.
    if (view === 0 && primary !== 0) return false;
    if (this.known !== null && view <= this.known.view) return false;
    this.known = { view, primary };
    this.policy.newPrimary(primary);
    return true;
  }

  /** Nobody waits for anything that may still come by the quiet one. */
  releaseQuiet(): void {
    if (this.quiet !== null) this.emit({ type: 'disconnect', connection: this.quiet.number });
    this.quiet = null;
  }

  /** Forgets a link that ended; without a reason, its endpoint is not at fault. True when it was the active one. */
  ended(link: Link, reason: string | null, nowMs: number): boolean {
    if (this.quiet === link) {
      this.quiet = null;
      return false;
    }
    if (reason !== null) this.policy.failed(link.endpoint, reason, nowMs);
    if (this.active !== link) {
      if (this.scout === link) this.scout = null;
      else if (this.shortcut === link) this.shortcut = null;
      else this.late = null;
      return false;
    }
    this.active = null;
    return true;
  }

  /** Ends a link from this side, because of what it did or did not do. True when it was the active one. */
  drop(link: Link, reason: string | null, nowMs: number): boolean {
    this.emit({ type: 'disconnect', connection: link.number });
    return this.ended(link, reason, nowMs);
  }

  /**
   * Dials, gives up and promotes as needed. `doubt`: the active link does not do what is asked of it. `anybodyHelps`: what
   * waits for an answer is not for the primary alone.
   * True when another link became the active one.
   */
  maintain(nowMs: number, doubt: boolean, anybodyHelps: boolean): boolean {
    const lostMs = this.stalls.lostMs(nowMs);
    if (this.quiet !== null && nowMs - this.quiet.heardMs > this.timing.callTimeoutMs) this.releaseQuiet();
    for (const link of [this.scout, this.late])
      if (link !== null) link.heardMs = Math.min(nowMs, link.heardMs + lostMs);
    this.passLateScout(nowMs);
    this.lookAfterLate(nowMs);
    const promoted = this.promote(nowMs, doubt, anybodyHelps) || this.takeShortcut(nowMs);
    // A link that was just promoted has not had the time to disappoint.
    const doubted = doubt && !promoted;
    if (this.isPrimary(this.active) && !doubted) this.releaseScouts();
    else if (this.scout === null) this.dial(nowMs, doubted);
    this.askForMembers(nowMs);
    return promoted;
  }

  /** The active link is forwarded although the primary has an address of its own, which is tried now and then. */
  seeksShortcut(): boolean {
    return this.active?.isForwarded === true && this.policy.shortcut(this.active.endpoint) !== null;
  }

  /**
   * A direct link is ready, and takes over once the forwarded one has nothing in flight. Nothing may be sent until then:
   * a query that had to be repeated on the new link could see writes issued after it.
   */
  isDraining(): boolean {
    return this.isPrimary(this.shortcut);
  }

  /** True when a direct link has replaced the forwarded one. */
  private takeShortcut(nowMs: number): boolean {
    const { shortcut, timing } = this;
    const active = this.toPrimary();
    if (active?.isForwarded !== true) this.releaseShortcut();
    else if (shortcut === null) this.dialShortcut(active, nowMs);
    else if (this.isDraining() && this.flight.oldestSentMs() === Number.POSITIVE_INFINITY) {
      this.emit({ type: 'disconnect', connection: active.number });
      this.active = shortcut;
      this.shortcut = null;
      return true;
    } else {
      this.shortcutMs = nowMs;
      const timeoutMs = timing.greetingTimeoutMs * (shortcut.phase === 'dialling' ? lateFactor : 1);
      if (nowMs - shortcut.sinceMs > timeoutMs) this.drop(shortcut, `not usable within ${timeoutMs} ms`, nowMs);
    }
    return false;
  }

  private dialShortcut(active: Link, nowMs: number): void {
    if (
      nowMs - this.shortcutMs <
      backoffMs(this.timing.redialMaxMs, this.shortcuts, { doublingsMax: shortcutDoublingsMax })
    )
      return;
    this.shortcuts += 1;
    this.shortcutMs = nowMs;
    const endpoint = this.policy.shortcut(active.endpoint);
    if (endpoint !== null) this.shortcut = this.open(endpoint, nowMs);
  }

  private releaseShortcut(): void {
    if (this.shortcut !== null) this.emit({ type: 'disconnect', connection: this.shortcut.number });
    this.shortcut = null;
  }

  /** There are some to ask for, also while nobody calls. */
  lacksMembers(): boolean {
    return this.policy.isIncomplete() || (this.known !== null && this.policy.isBehind(this.known.view));
  }

  /** Or a client that was there before the others would not know where to go when its own node is gone. */
  private askForMembers(nowMs: number): void {
    const { active, known } = this;
    if (active?.phase !== 'ready' || known === null) return;
    const isBehind = this.policy.isBehind(known.view);
    if (!isBehind && !this.policy.isIncomplete()) {
      this.askedInVain = 0;
      return;
    }
    // One of them may be gone for good: while the primary is reached there is no hurry, and less and less.
    const { resendMs } = this.timing;
    const intervalMs =
      isBehind || !this.isPrimary(active) ? resendMs : backoffMs(10 * resendMs, this.askedInVain, { doublingsMax: 4 });
    if (nowMs - this.askedMs < intervalMs) return;
    this.askedMs = nowMs;
    this.askedInVain += 1;
    this.askStatus(nowMs);
  }

  /** One at a time: an answer does not say to which question. */
  askStatus(nowMs: number): void {
    const { active } = this;
    if (active === null || active.isAsked) return;
    active.askedMs = nowMs;
    active.isAsked = true;
    const frame = this.options.codec.encodeClientFrame([{ type: 'status' }], active.version);
    this.emit({ type: 'send', connection: active.number, frame });
  }

  /** A connection keeps the order: what was sent before the question has arrived too. */
  toldStatus(link: Link, nowMs: number): void {
    link.isAsked = false;
    this.flight.noteArrived(link.askedMs, nowMs);
  }

  /** A request was answered so long after it was sent. A slow line remains one until it is quick. */
  answered(tookMs: number): void {
    if (tookMs < this.timing.deadLinkMs) this.silences = 0;
  }

  closeAll(): void {
    this.releaseQuiet();
    this.releaseScouts();
    this.releaseShortcut();
    if (this.active !== null) this.emit({ type: 'disconnect', connection: this.active.number });
    this.active = null;
  }

  /** Somebody else is dialled. The first that is late goes on beside them. */
  private passLateScout(nowMs: number): void {
    const { scout, known } = this;
    if (scout === null || scout.phase === 'ready') return;
    // An open connection is a sign of life: giving up on it would be work for nothing at both ends, and the same again.
    const waitedMs = nowMs - scout.heardMs;
    // The primary itself is worth more patience than somebody who might know where it is.
    const primary = known === null ? null : this.policy.of(known.primary, nowMs);
    const inTheWay = primary !== null && primary !== scout.endpoint && primary !== this.active?.endpoint;
    const patienceMs =
      inTheWay || this.policy.isUnlikely(scout.endpoint) ? this.timing.dwellMs : this.timing.greetingTimeoutMs;
    if (waitedMs <= patienceMs) return;
    const reason = `no handshake reply within ${patienceMs} ms`;
    // A slow route that is known to exist needs the extra time more than an address that has never answered.
    if (this.late !== null && this.policy.isUnproven(this.late.endpoint) && !this.policy.isUnproven(scout.endpoint)) {
      this.drop(this.late, 'the handshake timed out', nowMs);
    }
    if (this.late !== null) return void this.drop(scout, reason, nowMs);
    this.policy.failed(scout.endpoint, reason, nowMs);
    this.late = scout;
    this.scout = null;
  }

  /** One that was welcomed after all is as good as any scout. */
  private lookAfterLate(nowMs: number): void {
    const { late } = this;
    if (late === null) return;
    if (late.phase === 'ready') {
      if (this.scout?.phase === 'ready') return;
      this.releaseScout();
      this.scout = late;
      this.late = null;
    } else if (nowMs - late.heardMs > lateFactor * this.timing.greetingTimeoutMs) {
      this.drop(late, 'the handshake timed out', nowMs);
    }
  }

  private promote(nowMs: number, doubt: boolean, anybodyHelps: boolean): boolean {
    const { scout, active } = this;
    if (scout === null || scout.phase !== 'ready') return false;
    const isHigher = this.isPrimary(scout) && !this.isPrimary(active);
    const isAsGood = anybodyHelps || this.isPrimary(scout);
    if (active === null || isHigher || (isAsGood && this.isDead(doubt, nowMs))) {
      if (!isHigher && active !== null) this.silences += 1;
      if (!isHigher && this.quiet === null) this.quiet = active;
      else if (active !== null) this.emit({ type: 'disconnect', connection: active.number });
      this.active = scout;
      this.scout = null;
      this.releaseShortcut();
      this.shortcuts = 0;
      this.shortcutMs = nowMs;
      return true;
    }
    // It is no better. Make way at once for a dial to a new primary, and after a while for a node that may know more.
    if (scout.known !== this.known || nowMs - scout.sinceMs > this.timing.dwellMs) this.releaseScout();
    return false;
  }

  /** Quiet for so long that the connection itself may be at fault. */
  private isDead(doubt: boolean, nowMs: number): boolean {
    const { active } = this;
    if (!doubt || active === null || nowMs - active.heardMs <= this.timing.deadLinkMs) return false;
    // Nothing is heard before a large request has arrived, and on another connection it would begin anew. The time runs from
    // the question behind it: further requests, after callers gave up the first, do not put it off.
    const transferMs = Math.floor(this.flight.largestSent() / slowLineBytes) * 1000;
    const slowMs = backoffMs(transferMs, this.silences, { doublingsMax: silencesMax });
    return nowMs - Math.max(active.heardMs, active.askedMs) >= slowMs;
  }

  private releaseScouts(): void {
    this.releaseScout();
    if (this.late !== null) this.emit({ type: 'disconnect', connection: this.late.number });
    this.late = null;
  }

  private releaseScout(): void {
    if (this.scout === null) return;
    this.emit({ type: 'disconnect', connection: this.scout.number });
    this.scout = null;
  }

  private dial(nowMs: number, doubt: boolean): void {
    const except = this.active?.endpoint ?? null;
    const primary = this.known === null ? null : this.policy.of(this.known.primary, nowMs);
    // A primary quiet for long is dialled afresh too: it may be the connection that is dead. In turn with others, if
    // there are any who may be dialled now.
    const isDead = this.isDead(doubt, nowMs);
    // Behind a balancer the active link's endpoint may lead to the primary although the link itself does not.
    const isOther = primary !== except || !this.isPrimary(this.active);
    const useful = primary !== null && (isOther || (isDead && this.nextNumber % 2 === 0));
    const endpoint = useful ? primary : (this.policy.next(except, nowMs) ?? (isDead ? primary : null));
    if (endpoint !== null) this.scout = this.open(endpoint, nowMs);
  }

  private open(endpoint: string, nowMs: number): Link | null {
    if (this.options.credentials?.current() === null) return null;
    const number = this.nextNumber++;
    const times = {
      sinceMs: nowMs,
      heardMs: nowMs,
      saidMs: nowMs,
      unheardMs: Number.POSITIVE_INFINITY,
      askedMs: nowMs,
    };
    const isForwarded = this.policy.viaOf(endpoint) !== null;
    this.emit({ type: 'connect', connection: number, endpoint });
    const { known } = this;
    return {
      number,
      endpoint,
      isForwarded,
      known,
      phase: 'dialling',
      replica: null,
      version: 0,
      isAsked: false,
      ...times,
    };
  }
}
