/** Entries per cache; a power of two. Each input has one slot, and replaces what was there. */
const slots = 512;
/** Bytes of the longest input that is cached, which bounds the cache's memory. */
const inputBytesMax = 2_048;

interface Entry<T> {
  readonly input: Uint8Array;
  readonly parsed: T;
  /**
   * The slot of the input that was looked up after this one last time. It is tried first, because repeated calls look
   * up their shapes in the same order.
   */
  nextSlot: number;
}

function matches(input: Uint8Array, bytes: Uint8Array, from: number, to: number): boolean {
  if (input.length !== to - from) return false;
  for (let i = 0; i < input.length; i++) if (input[i] !== bytes[from + i]) return false;
  return true;
}

/** Remembers the results of a pure parser, for the lists of names that thousands of calls repeat. */
export class ParseCache<T> {
  private readonly parse: (input: Uint8Array) => T | null;
  private readonly entries = new Array<Entry<T> | undefined>(slots).fill(undefined);
  private last: Entry<T> | undefined;

  /** `parse` may keep its input, and returns null if it is malformed. */
  constructor(parse: (input: Uint8Array) => T | null) {
    this.parse = parse;
  }

  get(bytes: Uint8Array, from: number, to: number): T | null {
    const { last } = this;
    const expected = last && this.entries[last.nextSlot];
    if (expected !== undefined && matches(expected.input, bytes, from, to)) return (this.last = expected).parsed;
    let slot = 0;
    for (let i = from; i < to; i++) slot = (slot * 31 + (bytes[i] as number)) & (slots - 1);
    let entry = this.entries[slot];
    if (entry === undefined || !matches(entry.input, bytes, from, to)) {
      const input = new Uint8Array(bytes.subarray(from, to));
      const parsed = this.parse(input);
      if (parsed === null || input.length > inputBytesMax) return parsed;
      entry = { input, parsed, nextSlot: slot };
      this.entries[slot] = entry;
    }
    if (last !== undefined) last.nextSlot = slot;
    this.last = entry;
    return entry.parsed;
  }
}
