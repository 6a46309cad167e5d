import type { Checksum } from '@kimberlite/base';

export interface Place {
  readonly file: number;
  readonly offset: number;
  readonly lengthBytes: number;
}

/** A slot holds the name, then the file plus one (0 marks a free slot), the offset and the length. */
const nameWords = 4;
const slotWords = nameWords + 3;
const loadMax = 0.8;
const growth = 1.5;
const nowhere: Place = { file: 0, offset: 0, lengthBytes: 0 };

const sought = new Uint32Array(nameWords);
const soughtBytes = Buffer.from(sought.buffer);

/**
 * Maps the names of segments to places, in 35 to 53 bytes each. A `Map` takes several times that memory, and its limit
 * on entries is too low.
 */
export class SegmentIndex {
  private words = new Uint32Array(64 * slotWords);
  private size = 0;

  has(name: Checksum): boolean {
    return this.words[this.slotOf(name) + nameWords] !== 0;
  }

  get(name: Checksum): Place | undefined {
    const at = this.slotOf(name) + nameWords;
    const [file = 0, offset = 0, lengthBytes = 0] = this.words.subarray(at, at + 3);
    return file === 0 ? undefined : { file: file - 1, offset, lengthBytes };
  }

  /** Records where a segment is stored. A caller that needs only a set of names can omit the place. */
  set(name: Checksum, { file, offset, lengthBytes }: Place = nowhere): void {
    if (this.size >= (this.words.length / slotWords) * loadMax) this.grow();
    const at = this.slotOf(name);
    if (this.words[at + nameWords] === 0) this.size += 1;
    this.words.set(sought, at);
    this.words.set([file + 1, offset, lengthBytes], at + nameWords);
  }

  private slotOf(name: Checksum): number {
    soughtBytes.write(name, 'hex');
    return this.probe(sought);
  }

  private probe([a = 0, b, c, d]: Uint32Array): number {
    const { words } = this;
    for (let at = (a % (words.length / slotWords)) * slotWords; ; at = (at + slotWords) % words.length) {
      if (words[at + nameWords] === 0) return at;
      if (words[at] === a && words[at + 1] === b && words[at + 2] === c && words[at + 3] === d) return at;
    }
  }

  private grow(): void {
    const old = this.words;
    this.words = new Uint32Array(Math.ceil((old.length / slotWords) * growth) * slotWords);
    for (let at = 0; at < old.length; at += slotWords) {
      const slot = old.subarray(at, at + slotWords);
      if (slot[nameWords] !== 0) this.words.set(slot, this.probe(slot));
    }
  }
}
