import { assert, type PrepareHeader, prepareHeaderBytes } from '@kimberlite/base';
import type { MarkPort } from '../coverage.ts';
import { decodeHeaderRecord, encodeHeaderRecord, type HeaderRecord, isNearlyZero } from '../format/header-record.ts';
import {
  blockBytes,
  type Geometry,
  headerPlace,
  headerRecordBytes,
  isAfter,
  type Location,
  type LogIdentity,
  zerosFrom,
} from '../format/layout.ts';
import { LocationIndex } from '../location-index.ts';
import { LogFileAges } from '../write/log-file-ages.ts';
import type { BodyState } from './recovery.ts';
import type { Damage } from './log-file-scan.ts';

/** A header record that has to be written before the log may be used. */
export interface HeaderRepair {
  readonly op: number;
  readonly place: Location;
}

const none = new Uint8Array(headerRecordBytes);

/** An intact prepare and its location. */
export interface IntactPrepare {
  readonly header: PrepareHeader;
  readonly place: Location;
}

interface Claim {
  readonly op: number;
  readonly lengthBytes: number;
}

/**
 * What opening a log learns about each op: the header records on disk, the newest intact prepare, and the damage. It is
 * kept until the log is recovered.
 */
export class SlotScan {
  /** The newest intact prepare of each op. After `planRepairs`, only those that a header record names or will name. */
  readonly index = new LocationIndex();
  readonly ages = new LogFileAges();
  readonly damage: Damage[] = [];
  /** The newest intact prepare of each op whose header record is damaged. */
  private readonly unrecorded = new Map<number, IntactPrepare>();
  /** Offset after the last used byte of each log file. */
  readonly usedEnd = new Map<number, number>();
  private readonly geometry: Geometry;
  private readonly identity: LogIdentity;
  private readonly mark: Required<MarkPort>['mark'];
  private readonly records = new Map<number, Uint8Array>();
  /** Caches decoded records, because a restart reads each several times. */
  private readonly decoded = new Map<number, (HeaderRecord | undefined)[]>();
  /** The lowest retained op. Leftover records and prepares below it are ignored. */
  readonly lowest: number;
  private highestHeader = 0;
  private badHeaders = 0;
  /** The locations that header records name in one log file. Built when the scan finds damage there. */
  private claims: { readonly logFile: number; readonly byOffset: ReadonlyMap<number, Claim> } | null = null;

  constructor(geometry: Geometry, identity: LogIdentity, lowest: number, { mark }: MarkPort = {}) {
    this.geometry = geometry;
    this.mark = mark ?? ((): void => {});
    this.identity = identity;
    this.lowest = lowest;
    this.index.dropBelow(lowest);
  }

  /**
   * The first op of the lowest headers file. It can be below `lowest`: the records of trimmed ops still show which
   * parts of the log files are used.
   */
  get lowestRecorded(): number {
    return this.lowest - ((this.lowest - 1) % this.geometry.headerSlots);
  }

  /** Highest op with a header record, intact or damaged. */
  get highest(): number {
    return this.highestHeader;
  }

  /** Whether a header record is damaged, so that the id and location of its prepare are unknown. */
  get hasBadHeaders(): boolean {
    return this.badHeaders > 0;
  }

  /** The last location that a header record names, or the start of the log. Everything before it is synced. */
  lastNamed(lowestLogFile: number): Location {
    let last: Location = { segment: lowestLogFile, offset: 0, lengthBytes: 0 };
    for (let op = this.lowestRecorded; op <= this.highestHeader; op++) {
      const record = this.header(op);
      if (record.state === 'header' && isAfter(record.place, last)) last = record.place;
    }
    return last;
  }

  /** Whether the location precedes all retained prepares, in a file that is kept for later ones. */
  isBeforeRetained(place: Pick<Location, 'segment' | 'offset'>): boolean {
    for (let op = this.lowest; op <= this.highestHeader; op++) {
      const record = this.header(op);
      if (record.state !== 'none' && (record.state === 'bad' || !isAfter(record.place, { ...place, lengthBytes: 0 })))
        return false;
    }
    return this.lowest > 1;
  }

  /** Adds the records of one headers file, without its file header. The scan keeps and modifies `bytes`. */
  addHeaders(sequence: number, bytes: Uint8Array): void {
    assert(bytes.length === this.geometry.headerSlots * headerRecordBytes, 'a headers file has its full size');
    this.records.set(sequence, bytes);
    this.decoded.set(sequence, new Array(this.geometry.headerSlots));
    const first = (sequence - 1) * this.geometry.headerSlots + 1;
    for (let op = Math.max(first, this.lowest); op < first + this.geometry.headerSlots; op++) {
      // Skip empty slots in one step: they are most of a headers file that is being filled.
      op += Math.floor(zerosFrom(bytes, (op - first) * headerRecordBytes) / headerRecordBytes);
      if (op === first + this.geometry.headerSlots) break;
      const { state } = this.header(op);
      if (state !== 'none' && op > this.highestHeader) this.highestHeader = op;
      if (state === 'bad') this.badHeaders += 1;
    }
  }

  hasHeadersFor(op: number): boolean {
    return this.records.has(headerPlace(this.geometry, op).sequence);
  }

  private slot(op: number): Uint8Array | null {
    const { sequence, offset } = headerPlace(this.geometry, op);
    const at = offset - blockBytes;
    return this.records.get(sequence)?.subarray(at, at + headerRecordBytes) ?? null;
  }

  header(op: number): HeaderRecord {
    const { sequence, offset } = headerPlace(this.geometry, op);
    const decoded = this.decoded.get(sequence);
    if (decoded === undefined) return { state: 'none' };
    const number = (offset - blockBytes) / headerRecordBytes;
    const known = decoded[number];
    if (known !== undefined) return known;
    const slot = this.slot(op);
    assert(slot !== null, 'a headers file has both its bytes and its records');
    const record = decodeHeaderRecord(slot, op, this.identity);
    decoded[number] = record;
    return record;
  }

  private setSlot(op: number, bytes: Uint8Array): void {
    const { sequence, offset } = headerPlace(this.geometry, op);
    const slot = this.slot(op);
    assert(slot !== null, 'the headers file of the op was read');
    slot.set(bytes);
    const decoded = this.decoded.get(sequence);
    if (decoded !== undefined) decoded[(offset - blockBytes) / headerRecordBytes] = undefined;
    this.claims = null;
  }

  /** Replaces one record with the result of reading it again, and returns its state. */
  replace(op: number, bytes: Uint8Array): HeaderRecord['state'] {
    const before = this.header(op).state;
    this.setSlot(op, bytes);
    const { state } = this.header(op);
    if (op >= this.lowest) this.badHeaders += (state === 'bad' ? 1 : 0) - (before === 'bad' ? 1 : 0);
    return state;
  }

  /** Records an intact prepare. A later one of the same op supersedes it. */
  noteIntact(header: PrepareHeader, place: Location): void {
    this.index.set(header.op, place, header.id);
    if (this.header(header.op).state === 'bad') this.unrecorded.set(header.op, { header, place });
  }

  /**
   * An intact prepare that may not be the newest of its op, because damage might hide one. Valid after `planRepairs`.
   */
  aside(op: number): IntactPrepare | null {
    return this.index.place(op) === null ? (this.unrecorded.get(op) ?? null) : null;
  }

  /**
   * Whether the op's prepare is intact, damaged or absent: the body (B) in log slot recovery. Valid after
   * `planRepairs`.
   */
  body(op: number): BodyState {
    if (this.index.place(op) !== null) return 'intact';
    return this.header(op).state === 'none' ? 'none' : 'bad';
  }

  /** Length of the prepare that a header record puts at this place, if one does. */
  claim(logFile: number, offset: number): number | null {
    return this.claimAt(logFile, offset)?.lengthBytes ?? null;
  }

  /** Op whose header record names this place. */
  claimant(logFile: number, offset: number): number | null {
    return this.claimAt(logFile, offset)?.op ?? null;
  }

  private claimAt(logFile: number, offset: number): Claim | null {
    if (this.claims === null || this.claims.logFile !== logFile) {
      const byOffset = new Map<number, Claim>();
      for (let op = this.lowestRecorded; op <= this.highestHeader; op++) {
        const record = this.header(op);
        if (record.state === 'header' && record.place.segment === logFile) {
          byOffset.set(record.place.offset, { op, lengthBytes: record.place.lengthBytes });
        }
      }
      this.claims = { logFile, byOffset };
    }
    return this.claims.byOffset.get(offset) ?? null;
  }

  private isClaimed(damage: Damage): boolean {
    return this.claim(damage.segment, damage.offset) !== null;
  }

  /** True when damage might be a newer prepare of this op than the intact one. */
  private mayHideNewer(op: number, place: Location): boolean {
    return this.damage.some((damage) => {
      if (damage.op !== null && damage.op !== op) return false;
      if (damage.op === null && this.isClaimed(damage)) return false;
      return isAfter({ ...damage }, place);
    });
  }

  /**
   * Plans the header records to rewrite from intact prepares (step 0 of log slot recovery): those that are damaged,
   * were lost in a crash after the prepare's sync, or name the wrong location. Afterwards each indexed op has a record
   * that names exactly its location, so a later loss of the prepare is detected.
   */
  planRepairs(): readonly HeaderRepair[] {
    const repairs: HeaderRepair[] = [];
    for (let op = this.lowest; op <= Math.max(this.highestHeader, this.index.highest); op++) {
      const place = this.index.place(op);
      if (place === null) continue;
      const record = this.header(op);
      if (record.state === 'header') {
        const same = this.index.holds(op, record.header.id);
        const samePlace = record.place.segment === place.segment && record.place.offset === place.offset;
        if (same && samePlace) continue;
        // If the header record names a later prepare with another id, that prepare replaced the intact one and is
        // damaged. Drop the intact one from the index. In any other case, rewrite the record.
        if (!same && isAfter(record.place, place)) this.index.clear(op);
        else repairs.push({ op, place });
        this.mark('header-record-moved');
      } else if (record.state === 'bad' && this.mayHideNewer(op, place)) {
        this.mark('newer-prepare-may-be-hidden');
        this.index.clear(op);
      } else {
        this.mark(record.state === 'bad' ? 'header-record-rebuilt' : 'header-record-completed');
        repairs.push({ op, place });
      }
    }
    return repairs;
  }

  /**
   * Treats unused slots with a few corrupted bits as empty, and returns their ops. Call it before scanning the
   * log files.
   */
  emptyStray(): readonly number[] {
    const ops = this.damagedRecords().filter((op) => isNearlyZero(this.slot(op) ?? none));
    for (const op of ops) this.replace(op, none);
    let highest = this.highestHeader;
    while (highest >= this.lowest && this.header(highest).state === 'none') highest--;
    this.highestHeader = highest < this.lowest ? 0 : highest;
    return ops;
  }

  /** Ops whose header record is damaged. */
  damagedRecords(): readonly number[] {
    const ops: number[] = [];
    if (this.badHeaders === 0) return ops;
    for (let op = this.lowest; op <= this.highestHeader; op++) if (this.header(op).state === 'bad') ops.push(op);
    return ops;
  }

  /** Applies a repair to the records in memory. */
  repair(repair: HeaderRepair, prepareHeader: Uint8Array): void {
    const { op, place } = repair;
    assert(prepareHeader.length >= prepareHeaderBytes, 'a prepare starts with its header');
    if (this.header(op).state === 'bad') this.badHeaders -= 1;
    const record = encodeHeaderRecord(op, prepareHeader, place, this.identity);
    this.setSlot(op, record);
    if (op > this.highestHeader) this.highestHeader = op;
  }

  /**
   * The block that holds this op's header record, as it is in memory. It must be written whole, because a partial write
   * to an unreadable block fails.
   */
  recordsBlock(op: number): { readonly sequence: number; readonly offset: number; readonly bytes: Uint8Array } {
    const { sequence, offset } = headerPlace(this.geometry, op);
    const at = Math.floor((offset - blockBytes) / blockBytes) * blockBytes;
    const records = this.records.get(sequence);
    assert(records !== undefined, 'the headers file of the op was read');
    return { sequence, offset: blockBytes + at, bytes: records.slice(at, at + blockBytes) };
  }

  /**
   * The remains of torn writes that no record names. They are zeroed, so that every byte of the log is accounted for.
   * Nothing is cleared while a header record is damaged, because those bytes may then be the only trace of that
   * record's prepare.
   */
  clearable(): readonly Damage[] {
    return this.hasBadHeaders ? [] : this.damage.filter((damage) => !this.isClaimed(damage));
  }

  /** The locations of recorded prepares that are not intact, by op. Valid after `planRepairs`. */
  damagedPlaces(): ReadonlyMap<number, Location> {
    const places = new Map<number, Location>();
    for (let op = this.lowest; op <= this.highestHeader; op++) {
      const record = this.header(op);
      if (record.state === 'header' && this.index.place(op) === null) places.set(op, record.place);
    }
    return places;
  }

  noteUsed(logFile: number, end: number): void {
    this.usedEnd.set(logFile, Math.max(end, this.usedEnd.get(logFile) ?? 0));
  }
}
