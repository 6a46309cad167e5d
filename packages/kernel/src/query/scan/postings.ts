import { byteStringAt, compareKey, keyLengthAt, keyOffset } from '@kimberlite/language/packed';
import type { Prefix } from '../../indexes/words/prefixes.ts';
import { weightBytes, weightPerDoubling, wordEnd } from '../../indexes/words/word-entries.ts';
import { Heap } from '../../storage/collections/heap.ts';
import type { RecordMap } from '../../storage/pages/record-map.ts';
import { type Effort, lookupWork } from '../plan/effort.ts';
import { entriesPerWork } from './scan.ts';

// Posting lists for text search: the rows that contain a word, in key order. A list copies index entries in batches,
// because a cursor into the index becomes invalid when the query pauses.

/** Above every row key. */
export const endKey = '\u0100';

export interface Postings {
  /** The current row. It is empty before the first one, and `endKey` after the last. */
  readonly key: string;
  readonly weight: number;
  /** In a search for any of several terms, the indexes of the terms that the current row contains. */
  readonly terms?: readonly number[];
  /**
   * Does a small amount of work towards the first row at or above `target`, or strictly above it with `isAbove`.
   * Returns false if it must be called again to get there.
   */
  step(target: string, isAbove: boolean): boolean;
}

export const reaches = (key: string, target: string, isAbove: boolean): boolean =>
  isAbove ? key > target : key >= target;

/**
 * How many index entries a list copies at once. The number doubles while a search uses the entries, and halves while it
 * skips them. The maximum is lower for a prefix, which holds a batch for each of its words.
 */
const batchEntries = { min: 4, max: 256, maxInPrefix: 32 } as const;
/**
 * A batch counts as well used if the search stopped at one in this many of its entries. Reading on is then no slower
 * than seeking.
 */
const denseEntries = 16;
/** Memory of a list, and of a held row apart from its key. */
const listBytes = 384;
export const heldRowBytes = 40;

export type Match = Required<Omit<Postings, 'step'>>;

/** Rows that are already in memory. */
export class ListedPostings implements Postings {
  key = '';
  weight = 0;
  terms: readonly number[] = [];
  private readonly descending: Match[];

  constructor(rows: Match[]) {
    this.descending = rows.sort((a, b) => Number(a.key < b.key) - Number(a.key > b.key));
  }

  step(target: string, isAbove: boolean): boolean {
    if (reaches(this.key, target, isAbove)) return true;
    Object.assign(this, this.descending.pop() ?? { key: endKey });
    return false;
  }
}

/** The rows that have a word. */
export class WordPostings implements Postings {
  key = '';
  weight = 0;
  private readonly entries: RecordMap<string>;
  private readonly word: string;
  private readonly effort: Effort;
  private readonly batchMax: number;
  private readonly bonus: number;
  private keys: string[] = [];
  private weights: number[] = [];
  private next = 0;
  /** At how many rows of the current batch `step` has stopped. */
  private stops = 0;
  private bytes = 0;

  constructor(
    entries: RecordMap<string>,
    word: string,
    effort: Effort,
    batchMax: number = batchEntries.max,
    bonus = 0,
  ) {
    this.entries = entries;
    this.word = word;
    this.effort = effort;
    this.batchMax = batchMax;
    this.bonus = bonus;
  }

  step(target: string, isAbove: boolean): boolean {
    if (reaches(this.key, target, isAbove)) return true;
    const { keys } = this;
    let at = this.next;
    while (at < keys.length && !reaches(keys[at] as string, target, isAbove)) at++;
    if (at === keys.length) {
      // Appending the byte 255 skips all entries of the target row, since no weight starts with that byte.
      this.readBatch(isAbove && target !== '' ? `${target}\u00ff` : target);
      at = 0;
    }
    this.key = this.keys[at] as string;
    this.weight = (this.weights[at] ?? 0) + this.bonus;
    this.next = at + 1;
    this.stops += 1;
    return true;
  }

  private readBatch(from: string): void {
    const { word, effort } = this;
    const { length } = this.keys;
    const wanted = (this.stops - 1) * denseEntries >= length ? 2 * length : length >> 1;
    const count = Math.max(batchEntries.min, Math.min(this.batchMax, wanted));
    const [low, high] = [word + wordEnd + from, `${word}\u0001`];
    const keys: string[] = [];
    const weights: number[] = [];
    let bytes = listBytes;
    for (const cursor = this.entries.records(low, high).seek(low, true, high); keys.length < count; cursor.next()) {
      const { memory, at } = cursor;
      if (memory === null || compareKey(memory.data, at, high, 0) >= 0) break;
      const weightAt = at + keyOffset + keyLengthAt(memory.data, at) - weightBytes;
      const key = byteStringAt(memory.data, at + keyOffset + high.length, weightAt);
      keys.push(key);
      weights.push(memory.data.getUint16(weightAt));
      bytes += heldRowBytes + key.length;
    }
    if (keys.length < count) keys.push(endKey);
    effort.work += lookupWork + (bytes >> 6);
    effort.examined += Math.ceil(keys.length / entriesPerWork);
    effort.memoryBytes += bytes - this.bytes;
    this.keys = keys;
    this.weights = weights;
    this.bytes = bytes;
    this.stops = 0;
  }
}

/** The extra weight of a word that equals the typed prefix, so that it counts twice as much as a longer word. */
export const bonusOf = ({ typed }: Prefix, word: string): number => (word === typed ? weightPerDoubling : 0);

/** The rows that have a word with a prefix. The best such word counts. */
export class PrefixPostings implements Postings {
  key = '';
  weight = 0;
  private readonly entries: RecordMap<string>;
  private readonly prefix: Prefix;
  private readonly effort: Effort;
  private readonly lists = new Heap<Postings>((a, b) => a.key < b.key || (a.weight > b.weight && a.key === b.key));
  /**
   * The index key at which to look for the next word with this prefix, or null once every such word has a list in
   * `lists`.
   */
  private unlisted: string | null;
  /** The prefix's range that `unlisted` is in. */
  private range = 0;

  constructor(entries: RecordMap<string>, prefix: Prefix, effort: Effort) {
    this.entries = entries;
    this.prefix = prefix;
    this.effort = effort;
    this.unlisted = prefix.ranges[0]?.low ?? null;
  }

  step(target: string, isAbove: boolean): boolean {
    const { lists, unlisted } = this;
    const { first } = lists;
    if (unlisted !== null) this.addList(unlisted, target, isAbove);
    else if (first === undefined || reaches(first.key, target, isAbove)) {
      this.key = first?.key ?? endKey;
      this.weight = first?.weight ?? 0;
      return true;
    } else {
      first.step(target, isAbove);
      if (first.key === endKey) lists.pop();
      else lists.replaceFirst(first);
      this.effort.work += (32 - Math.clz32(lists.size)) >> 1;
    }
    return false;
  }

  private addList(from: string, target: string, isAbove: boolean): void {
    const { entries, prefix, effort } = this;
    const high = prefix.ranges[this.range]?.high ?? '';
    const entry = entries.ascend(from, high).key;
    effort.work += lookupWork;
    if (entry === undefined || entry >= high) {
      this.unlisted = prefix.ranges[++this.range]?.low ?? null;
      return;
    }
    const word = entry.slice(0, entry.indexOf(wordEnd));
    const list = new WordPostings(entries, word, effort, batchEntries.maxInPrefix, bonusOf(prefix, word));
    list.step(target, isAbove);
    if (list.key !== endKey) this.lists.push(list);
    this.unlisted = `${word}\u0001`;
  }
}

/**
 * The rows that are in all lists. Each list in turn skips to the highest row so far, so the shortest one decides the
 * cost.
 */
export class Intersection {
  key: string;
  /** The sum of the row's weights. */
  score = 0;
  private readonly lists: Postings[];
  private turn = 0;
  /** How many of the lists are known to contain the row `key`. */
  private agreed = 0;
  private isAbove = true;

  constructor(lists: Postings[]) {
    this.lists = lists;
    this.key = lists.length === 0 ? endKey : '';
  }

  get terms(): readonly number[] {
    return this.lists[0]?.terms ?? [];
  }

  /** Takes the remaining rows and their scores from this list alone. */
  replace(list: Postings): void {
    this.lists.length = 0;
    this.turn = 0;
    this.add(list);
  }

  /** Requires the remaining rows to be in this list too. */
  add(list: Postings): void {
    this.lists.push(list);
    this.agreed = 0;
    this.score = 0;
  }

  /** Takes a short step. Returns true if that has found the next row. It must not be called once `key` is `endKey`. */
  step(): boolean {
    const { lists } = this;
    const list = lists[this.turn] as Postings;
    if (!list.step(this.key, this.isAbove)) return false;
    if (this.isAbove || list.key !== this.key) {
      this.key = list.key;
      this.agreed = 0;
      this.score = 0;
    }
    this.score += list.weight;
    this.isAbove = ++this.agreed === lists.length;
    this.turn = (this.turn + 1) % lists.length;
    return this.isAbove && this.key !== endKey;
  }
}
