import type { Group, Model } from './model.ts';

/** The distance between two simultaneous rows at zoom 1. */
const stepPx = 15;
/** Idle time between rows adds height in proportion, up to a maximum. */
const pausePxPerMs = 2;
const pausePxMax = 42;
const marginPx = 28;

/** Where rows are drawn. Time runs downwards, and long idle periods are compressed. */
export interface Layout {
  /** Rows that are shown, ascending. */
  readonly rows: Int32Array;
  /** The y of every row, shown or not. It never decreases. */
  readonly y: Float64Array;
  readonly heightPx: number;
  /** The least distance between two shown rows. */
  readonly rowPx: number;
}

export interface Filter {
  readonly groups: ReadonlySet<Group>;
  /** Lower-case text that a row must contain to be shown. Rows of the group `always` are exempt. */
  readonly search: string;
}

export function layOut(model: Model, filter: Filter, zoom: number): Layout {
  const { events } = model;
  const rows = new Int32Array(events.length);
  const y = new Float64Array(events.length);
  let count = 0;
  let at = marginPx;
  let lastUs = events[0]?.atUs ?? 0;
  events.forEach((event, row) => {
    const isShown =
      event.group === 'always' ||
      (filter.groups.has(event.group) &&
        (filter.search === '' || `${event.text} ${event.detail}`.toLowerCase().includes(filter.search)));
    if (isShown) {
      const pausePx = Math.min(pausePxMax, ((event.atUs - lastUs) / 1000) * pausePxPerMs);
      if (count > 0) at += (stepPx + pausePx) * zoom;
      rows[count++] = row;
      lastUs = event.atUs;
    }
    y[row] = at;
  });
  return { rows: rows.subarray(0, count), y, heightPx: at + marginPx * 2, rowPx: stepPx * zoom };
}

/** The index in `rows` of the first shown row at or after `row`. */
export function shownFrom(layout: Layout, row: number): number {
  let low = 0;
  let high = layout.rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((layout.rows[middle] ?? 0) < row) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The index in `rows` of the first shown row at or below `y`. */
export function shownBelow(layout: Layout, y: number): number {
  let low = 0;
  let high = layout.rows.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if ((layout.y[layout.rows[middle] ?? 0] ?? 0) < y) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The number of rows in one bucket of `InFlightIndex`. */
const bucketRows = 256;

/** Indexes messages by the rows they span, so that an arrow is drawn even if neither end is visible. */
export class InFlightIndex {
  private readonly buckets: number[][];
  private readonly model: Model;

  constructor(model: Model) {
    this.model = model;
    this.buckets = Array.from({ length: Math.ceil(model.events.length / bucketRows) + 1 }, () => []);
    model.transmissions.forEach(({ sentRow, arrivalRows }, index) => {
      const last = arrivalRows.at(-1) ?? sentRow;
      const from = Math.floor(Math.max(0, sentRow) / bucketRows);
      for (let bucket = from; bucket <= Math.floor(last / bucketRows); bucket++) this.buckets[bucket]?.push(index);
    });
  }

  /** The messages in flight at any row from `low` to `high`. */
  between(low: number, high: number): Set<number> {
    const found = new Set<number>();
    for (let bucket = Math.floor(low / bucketRows); bucket <= Math.floor(high / bucketRows); bucket++) {
      for (const index of this.buckets[bucket] ?? []) {
        const message = this.model.transmissions[index];
        if (message === undefined) continue;
        const last = message.arrivalRows.at(-1) ?? message.sentRow;
        if (message.sentRow <= high && last >= low) found.add(index);
      }
    }
    return found;
  }
}
