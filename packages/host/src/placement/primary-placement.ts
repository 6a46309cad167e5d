import type { PrimaryHold, ZoneProfile } from '@kimberlite/wire';

/**
 * The interval between calls of `decide`. A node that has `primaryZones` also sends its peers its profile (its zone and
 * whether it is fit to be the primary) this often.
 */
export const placementTickMs = 500;
/**
 * After an operator transfers the primary role, it is not moved back to a preferred zone for this long. That is enough
 * to remove a member or reboot a machine.
 */
export const primaryHoldMs = 600_000;

/**
 * A voter stops counting as fit to be the primary once its latest profile is older than this plus the failure timeout.
 * It has then stalled or is cut off.
 */
const profileGapMs = 1300;
const stabilityMsMin = 10_000;
const stabilityFailureTimeouts = 10;
/**
 * A voter must stay fit for a while before it is handed the primary role. That wait doubles with each recent hand-over
 * to the same voter, up to this many times.
 */
const doublingsMax = 5;
/**
 * A voter's earlier hand-overs are forgotten after this many times `stabilityMs` without another. It must exceed the
 * longest wait before a hand-over, which is 2 ** `doublingsMax` such periods.
 */
const forgetPeriods = 60;

/** This replica's situation at one tick. */
export interface Situation {
  readonly self: number;
  /** In the order in which the primary role rotates. */
  readonly voters: readonly number[];
  readonly view: number;
  /** Null during a view change. */
  readonly primary: number | null;
  /** False while writes cannot commit or a membership change is under way. */
  readonly mayHandOver: boolean;
  readonly own: Omit<ZoneProfile, 'hold'>;
  /** The peers with an open connection, including those of older releases, which send no profile. */
  readonly connected: readonly number[];
  readonly failureTimeoutMs: number;
}

/** The primary should transfer its role, which reaches `target` in one or more view changes. */
export interface HandOver {
  readonly target: number;
  readonly zone: string;
}

interface Voter {
  /** The voter's latest report of its zone and fitness. Null until one arrives on the current connection. */
  profile: Omit<ZoneProfile, 'hold'> | null;
  profileMs: number;
  isFit: boolean;
  /** When `isFit` last changed, or the voter last held or was offered the role. */
  sinceMs: number;
  /**
   * How often this replica has recently handed its role towards this voter. Each repeat means that the last one failed
   * or did not last, and doubles the wait.
   */
  handOvers: number;
  handOverMs: number;
}

const stabilityMs = ({ failureTimeoutMs }: Situation): number =>
  Math.max(stabilityMsMin, stabilityFailureTimeouts * failureTimeoutMs);

/**
 * Decides when the primary hands its role to a voter in a better zone. Every replica watches its peers all the time, so
 * that one that gets the role on its way to the target can pass it on at once. Times are monotonic.
 */
export class PrimaryPlacement {
  private readonly known = new Map<number, Voter>();
  private held: { readonly view: number; readonly untilMs: number } | null = null;

  /** Call with each profile that a peer sends. */
  received(peer: number, profile: ZoneProfile, nowMs: number): void {
    const voter = this.voter(peer, nowMs);
    voter.profile = profile;
    voter.profileMs = nowMs;
    if (!profile.isFit) setFit(voter, false, nowMs);
    if (profile.hold !== null) this.extendHold(profile.hold, nowMs);
  }

  /** Call when a peer's connection ends or is replaced. */
  disconnected(peer: number, nowMs: number): void {
    const voter = this.voter(peer, nowMs);
    voter.profile = null;
    setFit(voter, false, nowMs);
  }

  /** Call when an operator asks this replica to end `view`. */
  transferred(view: number, nowMs: number): void {
    this.extendHold({ view, remainingMs: primaryHoldMs }, nowMs);
  }

  /**
   * The current hold, or null. A hold suspends automatic hand-overs for a while after an operator has transferred the
   * primary role.
   */
  hold(nowMs: number): PrimaryHold | null {
    if (this.held === null || nowMs >= this.held.untilMs) return null;
    return { view: this.held.view, remainingMs: Math.ceil(this.held.untilMs - nowMs) };
  }

  /** Call every `placementTickMs` on every replica. It counts the hand-over that it returns as attempted. */
  decide(now: Situation, nowMs: number): HandOver | null {
    this.observe(now, nowMs);
    if (now.primary !== now.self || !now.mayHandOver || this.hold(nowMs) !== null || !this.allAgree(now)) return null;
    const target = this.choose(now, nowMs);
    if (target === null) return null;
    const voter = this.voter(target, nowMs);
    voter.handOvers += 1;
    voter.handOverMs = nowMs;
    voter.sinceMs = nowMs;
    return { target, zone: voter.profile?.zone ?? '' };
  }

  private voter(replica: number, nowMs: number): Voter {
    const known = this.known.get(replica);
    if (known !== undefined) return known;
    const voter = { profile: null, profileMs: nowMs, isFit: false, sinceMs: nowMs, handOvers: 0, handOverMs: nowMs };
    this.known.set(replica, voter);
    return voter;
  }

  /**
   * Starts or extends the hold that suspends automatic hand-overs. A small extension is ignored: nodes pass the
   * remaining time on to each other, and each network delay would otherwise prolong the hold, forever.
   */
  private extendHold({ view, remainingMs }: PrimaryHold, nowMs: number): void {
    const untilMs = nowMs + Math.min(remainingMs, primaryHoldMs);
    const { held } = this;
    if (held === null || view > held.view || (view === held.view && untilMs > held.untilMs + stabilityMsMin)) {
      this.held = { view, untilMs };
    }
  }

  private observe(now: Situation, nowMs: number): void {
    Object.assign(this.voter(now.self, nowMs), { profile: now.own, profileMs: nowMs });
    for (const replica of now.voters) this.voter(replica, nowMs);
    for (const [replica, voter] of this.known) {
      const isRecent = nowMs - voter.profileMs <= profileGapMs + now.failureTimeoutMs;
      setFit(voter, isRecent && voter.profile?.isFit === true, nowMs);
      // Keep restarting the stability period of a peer that is the primary. After losing the role it must stay fit for
      // a whole period, even if it never noticed a fault.
      if (replica === now.primary && replica !== now.self) voter.sinceMs = nowMs;
      if (nowMs - voter.handOverMs >= forgetPeriods * stabilityMs(now)) voter.handOvers = 0;
    }
    // End the hold on automatic hand-overs once the primary is in the best zone, where it would only delay the role's
    // return after a failure. Keep it as an expired record, so that a peer's late message does not restart it.
    if (this.held === null || now.primary === null || now.view <= this.held.view) return;
    if (this.rank(now, now.primary) === 0) this.held = { view: now.view, untilMs: Number.NEGATIVE_INFINITY };
  }

  /**
   * The position of the replica's zone in `primaryZones`, where lower is better. Zones that are not listed share the
   * last rank.
   */
  private rank({ own: { primaryZones } }: Situation, replica: number): number {
    const index = primaryZones.indexOf(this.known.get(replica)?.profile?.zone ?? '');
    return index < 0 ? Number.POSITIVE_INFINITY : index;
  }

  /** Whether all connected voters have equal `primaryZones`. Otherwise they could pass the role back and forth. */
  private allAgree({ voters, connected, own }: Situation): boolean {
    return connected.every(
      (peer) =>
        !voters.includes(peer) || this.known.get(peer)?.profile?.primaryZones.join() === own.primaryZones.join(),
    );
  }

  /**
   * Chooses the voter to hand the primary role to, or null. It is the first in rotation order of the long-fit voters in
   * the best zone. It must be a better primary than this replica, and the voters before it must pass the role on.
   */
  private choose(now: Situation, nowMs: number): number | null {
    const { self, voters } = now;
    const at = voters.indexOf(self);
    const order = [...voters.slice(at + 1), ...voters.slice(0, at)];
    const hasLasted = (replica: number, isFit: boolean): boolean => {
      const voter = this.voter(replica, nowMs);
      const periods = isFit ? 2 ** Math.min(voter.handOvers, doublingsMax) : 1;
      return voter.isFit === isFit && nowMs - voter.sinceMs >= periods * stabilityMs(now);
    };
    const stable = order.filter((replica) => hasLasted(replica, true));
    const best = Math.min(...stable.map((replica) => this.rank(now, replica)));
    const target = stable.find((replica) => this.rank(now, replica) === best);
    if (target === undefined || best === Number.POSITIVE_INFINITY) return null;
    // Hand over only to a better zone, or to an equally good one if this primary has been unfit for a while. The role
    // rotates, so it may have reached this replica only on its way to that voter.
    const own = this.rank(now, self);
    if (best > own || (best === own && !hasLasted(self, false))) return null;
    // Views rotate in order, so the primary role passes through each voter before the target. Wait if one of those has
    // only just failed, or ranks well enough to keep the role.
    const letsPass = (replica: number): boolean =>
      hasLasted(replica, false) || (this.voter(replica, nowMs).isFit && this.rank(now, replica) > best);
    return order.slice(0, order.indexOf(target)).every(letsPass) ? target : null;
  }
}

function setFit(voter: Voter, isFit: boolean, nowMs: number): void {
  if (voter.isFit !== isFit) voter.sinceMs = nowMs;
  voter.isFit = isFit;
}
