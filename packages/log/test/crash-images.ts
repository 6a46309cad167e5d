import { assert, err, ok, randomPick, type Result, seedRandom } from '@kimberlite/base';
import type { Completion, Disk, DiskError } from '@kimberlite/log';

// A disk that enumerates every state in which a power loss could leave it. The simulator's disk draws only one.

const sectorBytes = 512;
const zeros = new Uint8Array(sectorBytes);

/** The immutable contents of a file. Omitted sectors are zeros. */
export interface FileImage {
  readonly sizeBytes: number;
  readonly sectors: ReadonlyMap<number, Uint8Array>;
}

export type Image = ReadonlyMap<string, FileImage>;

interface OpenFile {
  sizeBytes: number;
  readonly now: Map<number, Uint8Array>;
  readonly durable: Map<number, Uint8Array>;
  /** Each sector's contents since it was last durable, oldest first, by the number of the write. */
  readonly dirty: Map<number, ReadonlyMap<number, Uint8Array>>;
  /** Writes in flight. A sync that starts now does not cover them. */
  readonly flying: Set<number>;
}

type NameChange = (names: Map<string, OpenFile>) => void;

/** A sector with several possible contents after a crash. */
interface Choice {
  readonly name: string;
  readonly sector: number;
  readonly options: readonly Uint8Array[];
}

const isSame = (a: Uint8Array, b: Uint8Array): boolean => Buffer.compare(a, b) === 0;

const fileOf = ({ sizeBytes, sectors }: FileImage): OpenFile => {
  return { sizeBytes, now: new Map(sectors), durable: new Map(sectors), dirty: new Map(), flying: new Set() };
};

export class CrashDisk implements Disk {
  private readonly names = new Map<string, OpenFile>();
  private readonly durableNames: Map<string, OpenFile>;
  private changes: readonly NameChange[] = [];
  private readonly calls: (() => void)[] = [];
  private writes = 0;
  private readonly pick: (count: number) => number;
  private readonly random = seedRandom(1);

  /** `pick` chooses which pending call completes next. */
  constructor(image: Image, pick: (count: number) => number) {
    for (const [name, file] of image) this.names.set(name, fileOf(file));
    this.durableNames = new Map(this.names);
    this.pick = pick;
  }

  /** Completes one call. Returns false if none is pending. */
  step(): boolean {
    const [next] = this.calls.splice(this.pick(this.calls.length), 1);
    next?.();
    return next !== undefined;
  }

  private later<T>(file: string, done: Completion<T>, act: (found: OpenFile) => Result<T, DiskError['code']>): void {
    const found = this.names.get(file);
    this.calls.push(() => {
      const result = found === undefined ? err('missing' as const) : act(found);
      done(result.ok ? result : err({ code: result.error, file, message: `${file}: ${result.error}` }));
    });
  }

  private change(change: NameChange): void {
    change(this.names);
    this.changes = [...this.changes, change];
  }

  list(done: Completion<readonly string[]>): void {
    this.calls.push(() => done(ok([...this.names.keys()].sort())));
  }

  create(name: string, sizeBytes: number, done: Completion<void>): void {
    this.calls.push(() => {
      assert(!this.names.has(name), 'a file is created once');
      const file = fileOf({ sizeBytes, sectors: new Map() });
      this.change((names) => void names.set(name, file));
      done(ok(undefined));
    });
  }

  size(name: string, done: Completion<number>): void {
    this.later(name, done, ({ sizeBytes }) => ok(sizeBytes));
  }

  read(name: string, offset: number, lengthBytes: number, done: Completion<Uint8Array>): void {
    this.later(name, done, ({ sizeBytes, now }) => {
      if (offset + lengthBytes > sizeBytes) return err('short');
      const bytes = new Uint8Array(lengthBytes);
      for (const [sector, content] of now) {
        const at = sector * sectorBytes - offset;
        if (at <= -sectorBytes || at >= lengthBytes) continue;
        bytes.set(content.subarray(Math.max(0, -at), lengthBytes - at), Math.max(0, at));
      }
      return ok(bytes);
    });
  }

  /** The bytes are visible to reads at once, and may become durable at any time. */
  private put(file: OpenFile, offset: number, bytes: Uint8Array): number {
    const end = offset + bytes.length;
    assert(end <= file.sizeBytes, 'a write stays within the file');
    this.writes += 1;
    file.flying.add(this.writes);
    for (let sector = Math.floor(offset / sectorBytes); sector * sectorBytes < end; sector++) {
      const start = sector * sectorBytes;
      const content = (file.now.get(sector) ?? zeros).slice();
      content.set(
        bytes.subarray(Math.max(0, start - offset), start + sectorBytes - offset),
        Math.max(0, offset - start),
      );
      file.now.set(sector, content);
      file.dirty.set(sector, new Map(file.dirty.get(sector)).set(this.writes, content));
    }
    return this.writes;
  }

  private settle(file: OpenFile, sector: number, isCovered: (write: number) => boolean): void {
    const versions = [...(file.dirty.get(sector) ?? [])];
    const last = versions.findLastIndex(([write]) => isCovered(write));
    const content = versions[last]?.[1];
    if (content === undefined) return;
    file.durable.set(sector, content);
    if (last + 1 === versions.length) file.dirty.delete(sector);
    else file.dirty.set(sector, new Map(versions.slice(last + 1)));
  }

  write(name: string, offset: number, bytes: Uint8Array, done: Completion<void>): void {
    const file = this.names.get(name);
    const write = file === undefined ? 0 : this.put(file, offset, bytes);
    this.later(name, done, ({ flying }) => {
      flying.delete(write);
      return ok(undefined);
    });
  }

  append(name: string, bytes: Uint8Array, done: Completion<void>): void {
    const file = this.names.get(name);
    assert(file !== undefined, 'only what is there grows');
    file.sizeBytes += bytes.length;
    this.write(name, file.sizeBytes - bytes.length, bytes, done);
  }

  writeDurable(name: string, offset: number, bytes: Uint8Array, done: Completion<void>): void {
    const file = this.names.get(name);
    const write = file === undefined ? 0 : this.put(file, offset, bytes);
    this.later(name, done, (found) => {
      found.flying.delete(write);
      const end = offset + bytes.length;
      for (let sector = Math.floor(offset / sectorBytes); sector * sectorBytes < end; sector++)
        this.settle(found, sector, (other) => other <= write);
      return ok(undefined);
    });
  }

  sync(name: string, done: Completion<void>): void {
    const until = this.writes;
    const flying = new Set(this.names.get(name)?.flying);
    this.later(name, done, (file) => {
      for (const sector of [...file.dirty.keys()])
        this.settle(file, sector, (write) => write <= until && !flying.has(write));
      return ok(undefined);
    });
  }

  syncDirectory(done: Completion<void>): void {
    const covered = this.changes;
    this.calls.push(() => {
      for (const change of covered) if (this.changes.includes(change)) change(this.durableNames);
      this.changes = this.changes.filter((change) => !covered.includes(change));
      done(ok(undefined));
    });
  }

  rename(from: string, to: string, done: Completion<void>): void {
    this.later(from, done, (file) => {
      // If the file's old name was lost in the crash, the new one is lost too.
      this.change((names) => void (names.delete(from) && names.set(to, file)));
      return ok(undefined);
    });
  }

  remove(name: string, done: Completion<void>): void {
    this.later(name, done, () => {
      this.change((names) => void names.delete(name));
      return ok(undefined);
    });
  }

  free(done: Completion<number>): void {
    this.calls.push(() => done(ok(Number.MAX_SAFE_INTEGER)));
  }

  /** The current contents, as if all were durable. */
  image(): Image {
    return new Map([...this.names].map(([name, { sizeBytes, now }]) => [name, { sizeBytes, sectors: new Map(now) }]));
  }

  /**
   * Yields the images that a power loss could leave: any subset of the unsynced name changes, and for each sector any
   * content written since it was last durable. Above `most` combinations of sectors, yields only those with no writes,
   * all writes, and a random sample.
   */
  *images(most: number): Generator<Image> {
    for (let kept = 0; kept < 2 ** this.changes.length; kept++) {
      const names = new Map(this.durableNames);
      for (const [i, change] of this.changes.entries()) if ((kept & (1 << i)) !== 0) change(names);
      const choices = choicesOf(names);
      const count = choices.reduce((product, { options }) => product * options.length, 1);
      for (let n = 0; n < Math.min(count, most); n++) yield this.choose(names, choices, count <= most ? n : null, n);
    }
  }

  /** Builds the combination with this number. If it is null, draws one at random, except for the first two. */
  private choose(
    names: ReadonlyMap<string, OpenFile>,
    choices: readonly Choice[],
    number: number | null,
    turn: number,
  ): Image {
    const sectors = new Map([...names].map(([name, { durable }]) => [name, new Map(durable)]));
    let rest = number ?? 0;
    for (const { name, sector, options } of choices) {
      const drawn = turn < 2 ? options.at(-turn) : randomPick(this.random, options);
      sectors.get(name)?.set(sector, (number === null ? drawn : options[rest % options.length]) ?? zeros);
      rest = Math.floor(rest / options.length);
    }
    return new Map(
      [...names].map(([name, { sizeBytes }]) => [name, { sizeBytes, sectors: sectors.get(name) ?? new Map() }]),
    );
  }
}

function choicesOf(names: ReadonlyMap<string, OpenFile>): readonly Choice[] {
  const choices: Choice[] = [];
  for (const [name, { durable, dirty }] of names) {
    // Unfinished files are never read, so their contents do not matter.
    for (const [sector, versions] of name.startsWith('unfinished') ? [] : dirty) {
      const options = [durable.get(sector) ?? zeros];
      for (const content of versions.values())
        if (!options.some((option) => isSame(option, content))) options.push(content);
      if (options.length > 1) choices.push({ name, sector, options });
    }
  }
  return choices;
}

const numbers = new Map<string, number>();
const numbered = new WeakMap<Uint8Array, number>();

/** The same number for the same bytes. */
function numberOf(sector: Uint8Array): number {
  const known = numbered.get(sector);
  if (known !== undefined) return known;
  const text = Buffer.from(sector).toString('latin1');
  const number = numbers.get(text) ?? numbers.size;
  numbers.set(text, number);
  numbered.set(sector, number);
  return number;
}

/** Equal for equal contents. */
export function keyOf(image: Image): string {
  const empty = numberOf(zeros);
  const files: string[] = [];
  for (const [name, { sizeBytes, sectors }] of image) {
    const sums = [0, 0];
    for (const [sector, bytes] of sectors) {
      const number = numberOf(bytes);
      if (number === empty) continue;
      // A sum, so that the order in which sectors were written does not matter.
      const mixed = Math.imul(Math.imul(sector + 1, 0x9e3779b1) ^ Math.imul(number + 7, 0x85ebca6b), 0xc2b2ae35);
      sums[0] = ((sums[0] ?? 0) + (mixed ^ (mixed >>> 15))) | 0;
      sums[1] = ((sums[1] ?? 0) + Math.imul(mixed ^ (mixed >>> 13), 0x27d4eb2f)) | 0;
    }
    files.push(`${name} ${sizeBytes} ${sums.join(' ')}`);
  }
  return files.sort().join('|');
}
