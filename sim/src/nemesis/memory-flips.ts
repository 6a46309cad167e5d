import type { KernelState } from '@kimberlite/kernel';
import type { Replica } from '@kimberlite/vsr';

/** An injected corruption of a replica's in-memory state. */
export interface Flip {
  readonly part: string;
  /** Whether the replica's own memory check finds it. Otherwise only a comparison with its peers does. */
  readonly isSelfDetected: boolean;
  /** Whether a later command may overwrite it. Otherwise only loading another state removes it. */
  readonly mayBeOverwritten: boolean;
  /** Tests whether the corrupted value is gone. Null if only loading another state removes it. */
  readonly isGone: ((state: Replica<KernelState>) => boolean) | null;
}

interface Open extends Flip {
  /**
   * When the deadline for detecting the corruption started to run. Null after a crash, because the corruption may then
   * return from a checkpoint, where the replica's own check cannot find it.
   */
  sinceUs: number | null;
  /** The replica has since loaded a state that matches its peers'. */
  isRestored: boolean;
  /** The replica's last execution gave the same result as on its peers. */
  matchesPeers: boolean;
  /** The corrupted value is gone, although values derived from it may remain. */
  isGoneNow: boolean;
}

/**
 * The time within which a replica must detect its corrupted memory. It is longer than a check of all its state takes.
 */
const findsWithinUs = 3_000_000;

/**
 * Tracks the replicas whose memory is currently corrupted by an injected fault. The checkers ignore their executions
 * and reports, and their answers to clients are withheld. Once a replica should have detected the corruption, it must
 * not act for the cluster either.
 */
export class Flips {
  private readonly open = new Map<number, Open>();
  private readonly ever = new Set<number>();
  /** For each replica, the op that it had applied when its last corruption ended. */
  private readonly goneSince = new Map<number, number>();
  private readonly listeners: ((replica: number) => void)[] = [];

  get size(): number {
    return this.open.size;
  }

  has(replica: number): boolean {
    return this.open.has(replica);
  }

  /** Registers a listener for the end of a replica's corruption. */
  onEnded(listener: (replica: number) => void): void {
    this.listeners.push(listener);
  }

  /** Whether the replica was ever corrupted. If so, it may have a checkpoint ahead of every trusted replica. */
  wasEver(replica: number): boolean {
    return this.ever.has(replica);
  }

  begin(replica: number, flip: Flip, nowUs: number): void {
    this.ever.add(replica);
    this.open.set(replica, { ...flip, sinceUs: nowUs, isRestored: false, matchesPeers: false, isGoneNow: false });
  }

  /**
   * Marks the replica as corrupted again, because an earlier corruption reached a checkpoint before it was overwritten
   * in memory. Returns false if the replica was never corrupted.
   */
  leftInCheckpoint(replica: number, nowUs: number): boolean {
    if (!this.ever.has(replica)) return false;
    this.begin(replica, { part: 'checkpoint', isSelfDetected: false, mayBeOverwritten: false, isGone: null }, nowUs);
    return true;
  }

  /** Records that the replica loaded a state that matches its peers' at that op. */
  restored(replica: number): void {
    const flip = this.open.get(replica);
    if (flip !== undefined) flip.isRestored = true;
  }

  executed(replica: number, matchesPeers: boolean): void {
    const flip = this.open.get(replica);
    if (flip !== undefined) flip.matchesPeers = matchesPeers;
  }

  /**
   * Records that the replica loaded a checkpoint that contains the corruption. The loaded value matches its hash and is
   * a new object, so the corruption would otherwise seem to be gone.
   */
  restoredCorrupted(replica: number): void {
    const flip = this.open.get(replica);
    if (flip === undefined) return;
    const inCheckpoint = { isSelfDetected: false, mayBeOverwritten: false, isGone: null };
    this.open.set(replica, { ...flip, ...inCheckpoint, isRestored: false });
  }

  /**
   * A pause restarts the detection deadline. A crash cancels it, because the corruption may return from a checkpoint.
   */
  powered(replica: number, power: 'off' | 'on' | 'paused', nowUs: number): void {
    const flip = this.open.get(replica);
    if (flip === undefined || flip.sinceUs === null) return;
    flip.sinceUs = power === 'off' ? null : nowUs;
    // Earlier executions say nothing about the state that the next boot loads from a checkpoint.
    if (power === 'off') flip.matchesPeers = false;
  }

  turned(replica: number, state: Replica<KernelState>): void {
    const flip = this.open.get(replica);
    if (flip === undefined || !state.execution.stateLoaded) return;
    flip.isGoneNow = flip.isGone === null ? flip.isRestored : flip.isGone(state);
    if (!flip.isGoneNow || !(flip.isRestored || (flip.mayBeOverwritten && flip.matchesPeers))) return;
    this.open.delete(replica);
    this.goneSince.set(replica, state.applied);
    for (const listener of this.listeners) listener(replica);
  }

  /** Whether a current or past corruption explains a wrong state at this op. */
  explains(replica: number, op: number): boolean {
    return this.open.has(replica) || op <= (this.goneSince.get(replica) ?? -1);
  }

  /** Whether the replica should have detected the corruption by now. */
  isOverdue(replica: number, nowUs: number): boolean {
    const flip = this.open.get(replica);
    if (flip === undefined || !flip.isSelfDetected || flip.isRestored || flip.isGoneNow) return false;
    if (flip.sinceUs === null) return false;
    return nowUs - flip.sinceUs > findsWithinUs;
  }

  /** Whether the corrupted value is still present. */
  isThere(replica: number): boolean {
    const flip = this.open.get(replica);
    return flip !== undefined && !flip.isGoneNow;
  }

  /** Whether only a comparison with its peers can still reveal the replica's corruption. */
  needsOthers(replica: number): boolean {
    const flip = this.open.get(replica);
    if (flip === undefined || flip.isRestored) return false;
    return !flip.isSelfDetected || flip.isGoneNow || flip.sinceUs === null;
  }

  partOf(replica: number): string {
    return this.open.get(replica)?.part ?? 'nothing';
  }

  /** Forgets the corruption of a machine that was lost. */
  wiped(replica: number): void {
    this.open.delete(replica);
  }
}
