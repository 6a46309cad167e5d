import type { Checksum } from '@kimberlite/base';
import { fileName, type Location } from '../format/layout.ts';
import type { LocationIndex } from '../location-index.ts';
import type { Found } from '../integrity/scrub-step.ts';

/**
 * Ops that the log held, or may have held, and cannot read. Their damaged bytes, called remains, tell the next start
 * that the op may have been acknowledged, so the scrub leaves them alone until the op is appended again, trimmed, or
 * declared unused.
 */
export class LostPrepares {
  private readonly index: LocationIndex;
  /** By op, where the prepare was. Null: the header record is damaged too, so the remains may be anywhere. */
  private readonly places: Map<number, Location | null>;
  /**
   * The lost prepares that the scrub has yet to report. It cannot find them itself, because they have left the index.
   */
  private readonly unreported = new Map<number, Extract<Found, { kind: 'prepare' }>>();

  constructor(index: LocationIndex, places: ReadonlyMap<number, Location | null>) {
    this.index = index;
    this.places = new Map(places);
  }

  /** Takes the op out of the index. The next scrub step reports it. */
  add(op: number, id: Checksum, place: Location): void {
    this.index.clear(op);
    this.places.set(op, place);
    const { segment: logFile, offset } = place;
    this.unreported.set(op, { kind: 'prepare', file: fileName('segment', logFile), offset, op, id, mended: false });
  }

  has(op: number): boolean {
    return this.places.has(op) && op >= this.index.lowest && this.index.place(op) === null;
  }

  forget(op: number): void {
    this.places.delete(op);
  }

  /**
   * Returns the lost prepares that have not been reported yet, and marks them as reported. An op that is being written
   * is left for a later call, because that write may repair it.
   */
  takeUnreported(isPending: (op: number) => boolean): readonly Found[] {
    const due = [...this.unreported.values()].filter(({ op }) => !isPending(op));
    for (const { op } of due) this.unreported.delete(op);
    return due.filter(({ op }) => this.has(op));
  }

  /**
   * Forgets one prepare that is no longer lost, and returns the location of its damaged record so that the scrub can
   * zero it. Returns null if there is none.
   */
  takeReplaced(): Location | null {
    for (const [op, place] of this.places) {
      if (this.has(op)) continue;
      this.places.delete(op);
      if (place !== null) return place;
    }
    return null;
  }

  /** The locations of the prepares from `op` on that are still lost. An unknown location is null. */
  remains(op = 0): readonly (Location | null)[] {
    return [...this.places].filter(([at]) => at >= op && this.has(at)).map(([, place]) => place);
  }

  /**
   * The lowest log file that a trim to `op` must keep, because it holds an unreadable prepare that may still be intact.
   */
  lowestLogFile(op: number): number {
    return this.remains(op).reduce((lowest, place) => Math.min(lowest, place?.segment ?? lowest), Infinity);
  }
}
