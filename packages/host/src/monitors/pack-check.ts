import type { Log } from '@kimberlite/log';
import { type Completeness, completenessOf, type Event, membersOf, type Replica } from '@kimberlite/vsr';
import type { StatusWarning } from '@kimberlite/wire';
import type { ScrubSchedule } from './scrub-schedule.ts';

export interface PackCheckOptions {
  readonly log: () => Pick<Log, 'checkPackSizes'> | undefined;
  readonly scrub: Pick<ScrubSchedule<unknown>, 'repairPacks' | 'segmentLost'>;
  readonly post: (event: Event) => void;
}

const messages: Readonly<Partial<Record<Completeness, string>>> = {
  fetching:
    'part of the stored state is missing or damaged, and is being fetched from peers; do not stop another node until this warning ends',
  unobtainable:
    'part of the stored state is missing or damaged, and no peer has supplied it; start the nodes that are down; if that does not help, restore the newest backup',
};

/** The first check waits while the replica starts, but for at most this long after the replay last made progress. */
const postponedUsMax = 3_000_000;

const isStarting = <State>({ status, execution, applied, commit }: Replica<State>): boolean =>
  status !== 'normal' || !execution.stateLoaded || applied < commit;

/**
 * Looks for missing and short packs without waiting for the scrub, and tells whether the replica is a complete copy.
 */
export class PackCheck {
  private readonly options: PackCheckOptions;
  private isReadingSizes = false;
  private isWantedAgain = false;
  /**
   * Whether this is the first check since the boot. It has no earlier list of packs to compare with, so it always looks
   * up the segments that the checkpoints need.
   */
  private isFirst = true;
  /** A pack has vanished or shrunk while the replica ran, and the state has not been found complete since. */
  private isChanged = false;
  private postponedUntilUs: number | null = null;
  private replayedOp = 0;

  constructor(options: PackCheckOptions) {
    this.options = options;
  }

  /**
   * Starts a check of the packs. The first check after a boot is postponed until the replay and the view change have
   * ended, because it reads every branch segment twice and would delay their disk calls. Meanwhile the replica counts
   * as incomplete, and fetches a missing segment from a peer when it needs one.
   */
  request<State>(replica: Replica<State>): void {
    const mayWait = this.isFirst && replica.checkpoint > 0 && replica.group.voters.length > 1;
    if (mayWait && isStarting(replica)) this.postponedUntilUs ??= replica.now + postponedUsMax;
    else this.start();
  }

  private startIfDue<State>(replica: Replica<State>, untilUs: number): void {
    const replayedOp = Math.min(replica.applied, replica.execution.replayUntil);
    if (replayedOp > this.replayedOp) this.postponedUntilUs = replica.now + postponedUsMax;
    else if (replica.now >= untilUs || !isStarting(replica)) this.start();
    this.replayedOp = replayedOp;
  }

  private start(): void {
    this.postponedUntilUs = null;
    const { log, scrub, post } = this.options;
    this.isWantedAgain = this.isReadingSizes;
    if (this.isReadingSizes) return;
    this.isReadingSizes = true;
    log()?.checkPackSizes((isChanged) => {
      if (isChanged || this.isFirst) {
        post({ type: 'check-segments' });
        scrub.repairPacks();
      }
      this.isChanged ||= isChanged;
      this.isReadingSizes = this.isFirst = false;
      if (this.isWantedAgain) this.start();
    });
  }

  /**
   * Counts the missing segments of the replica's own checkpoint as damage, when an event lists them. Call it before the
   * replica handles the event.
   */
  observe<State>(replica: Replica<State>, event: Event): void {
    const { fetch } = replica.segments;
    if (this.postponedUntilUs !== null) this.startIfDue(replica, this.postponedUntilUs);
    if (this.isChanged) this.stopIfLost(replica);
    if (event.type !== 'missing-segments-listed' || fetch.walk?.id !== event.walk || !fetch.walk.isOfBase) return;
    for (const name of event.missing) this.options.scrub.segmentLost(name);
  }

  /**
   * Throws if a replica without peers has lost every copy of a segment. Its next checkpoints would lack the segment
   * too, and replace the checkpoint and the log from which a restart may still rebuild it.
   */
  private stopIfLost<State>(replica: Replica<State>): void {
    const known = completenessOf(replica);
    this.isChanged = known !== 'complete';
    if (known !== 'unobtainable' || membersOf(replica.group).length > 1) return;
    throw new Error(
      'Packs with every copy of some data were removed or truncated while the node was running, so it has stopped. If they still exist, put them back. Then start the node again. If it cannot rebuild the data, run `kimberlite restore`.',
    );
  }

  completeness<State>(replica: Replica<State>): Completeness {
    const known = completenessOf(replica);
    const isUnchecked = this.isFirst && (this.isReadingSizes || this.postponedUntilUs !== null);
    return known === 'complete' && isUnchecked ? 'checking' : known;
  }

  warnings<State>(replica: Replica<State>): readonly StatusWarning[] {
    const message = messages[completenessOf(replica)];
    return message === undefined ? [] : [{ code: 'segments-missing', message }];
  }
}
