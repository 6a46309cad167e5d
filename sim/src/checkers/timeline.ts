/**
 * Stores a value for each log position up to `end`. Positions jump when a tenant moves into the cluster; the skipped
 * positions keep the value from before the jump.
 */
export class Timeline<Value> {
  /** The highest position that has a value. */
  end = 0;
  last: Value;
  private readonly values = new Map<number, Value>();
  /** The positions that a jump follows, newest first. */
  private readonly beforeJumps: number[] = [];

  constructor(initial: Value) {
    this.last = initial;
    this.values.set(0, initial);
  }

  add(position: number, value: Value): void {
    if (position > this.end + 1) this.beforeJumps.unshift(this.end);
    this.values.set(position, value);
    this.end = position;
    this.last = value;
  }

  at(position: number): Value | undefined {
    if (position > this.end) return undefined;
    return this.values.get(position) ?? this.values.get(this.beforeJumps.find((each) => each < position) ?? -1);
  }
}
