import { isHex128, isNatural } from '@kimberlite/base';
import { isRecord } from '../values/canonical-json.ts';
import { appendChange, type ChangeLog, changeOf, emptyChangeLog } from './change-log.ts';
import { readColumns } from '../codec/decode-columns.ts';
import { Digest } from '../state/digest.ts';
import type { WriteToLog } from '../effect.ts';
import { columnsHash, columnsPlain, makeRow, rowSeed } from '../state/entry-digest.ts';
import { intKey } from '../values/key.ts';
import type { Plain } from '../codec/packed.ts';
import { isName } from '../validation/validate-value.ts';
import type { Cell, Column, Lanes, StoredRow } from '../values/value.ts';

// A change as plain data, to be read where its table is long gone: each brings its columns along. They are said once a log,
// by the first change that has them, and are a number from then on.
//   [op, timestamp, session, number | { table, columns }, key, before, after], a row being null, [version, ...cells] or, if it expires,
//   [-version, expiresAt, ...cells]

interface Shape {
  readonly table: string;
  readonly columns: readonly Column[];
}

/** What tells shapes apart. Equal ones may be different objects on another replica. */
function shapeName({ table, columns }: Shape): string {
  const { a, b, c, d, bytes } = columnsHash(columns);
  return [a, b, c, d, bytes, table].join();
}

function rowPlain(row: StoredRow | null): Plain {
  if (row === null) return null;
  const { version, cells, expiresAt } = row;
  return expiresAt === undefined ? [version, ...cells] : [-version, expiresAt, ...cells];
}

/** Gives the entries of one log in order: for each change, its key behind that of the log, and what it says. */
export class ChangePlains {
  private readonly numbers = new Map<string, number>();
  /** The same by identity, which spares making the name again. */
  private readonly known = new Map<readonly Column[], { readonly table: string; readonly number: number }>();
  private position = 0;
  private place = 0;

  /** Behind the log's own key: position, then the place among the changes of that position. */
  key({ position }: WriteToLog): string {
    this.place = position === this.position ? this.place + 1 : 0;
    this.position = position;
    return intKey(position) + intKey(this.place);
  }

  value(change: WriteToLog): Plain {
    const { op, timestamp, session, key, before, after } = change;
    return [op, timestamp, session, this.shape(change), key, rowPlain(before), rowPlain(after)];
  }

  private shape({ table, columns }: WriteToLog): Plain {
    const known = this.known.get(columns);
    if (known?.table === table) return known.number;
    const name = shapeName({ table, columns });
    const found = this.numbers.get(name);
    const number = found ?? this.numbers.size;
    this.known.set(columns, { table, number });
    if (found !== undefined) return number;
    this.numbers.set(name, number);
    return { table, columns: columnsPlain(columns) };
  }
}

const isList = (value: Plain | undefined): value is readonly Plain[] => Array.isArray(value);
const isCell = (value: Plain): value is Cell =>
  typeof value !== 'object' || value === null || value instanceof Uint8Array;
const isByteString = (value: Plain | undefined): value is string =>
  // biome-ignore lint/suspicious/noControlCharactersInRegex: a key is any bytes
  typeof value === 'string' && /^[\u0000-\u00ff]*$/.test(value);

function readLanes(hex: string): Lanes {
  const lane = (at: number): number => Number.parseInt(hex.slice(at, at + 8), 16);
  return new Digest(lane(24), lane(16), lane(8), lane(0));
}

/** Reads the entries of one log back, in order. Total. */
export class ChangeReader {
  readonly log: ChangeLog;
  private readonly shapes: Shape[] = [];
  private readonly names = new Set<string>();
  private position = 0;
  private place = 0;

  private constructor(log: ChangeLog) {
    this.log = log;
  }

  /** The entry in front of the changes, as `changeLogPlain` has it. */
  static begin(tenantId: number, value: Plain, edit: ChangeLog['edit']): ChangeReader | undefined {
    if (!isRecord(value) || Object.keys(value).length !== 4) return undefined;
    const { floor, link, retainBytes = false, retainSeconds = false } = value as Readonly<Record<string, Plain>>;
    if (!isNatural(floor) || !isHex128(link)) return undefined;
    if (!(retainBytes === null || isNatural(retainBytes))) return undefined;
    if (!(retainSeconds === null || isNatural(retainSeconds))) return undefined;
    const log = emptyChangeLog(tenantId, floor, edit);
    const floorLink = readLanes(link);
    Object.assign(log, { retainBytes, retainSeconds, floorLink });
    log.link.add(floorLink);
    return new ChangeReader(log);
  }

  /** `key`: behind that of the log. False: it is not what can come next. */
  read(key: string, value: Plain): boolean {
    if (!isList(value) || value.length !== 7) return false;
    const [op, timestamp, session, given, rowKey, before, after] = value;
    if (!isNatural(op) || !isNatural(timestamp) || !isNatural(session) || !isByteString(rowKey)) return false;
    const position = this.positionOf(key);
    const shape = this.readShape(given as Plain);
    if (position === undefined || position <= this.log.floor || shape === undefined) return false;
    const { table, columns } = shape;
    const { tenantId } = this.log;
    const seed = rowSeed(tenantId, table);
    const rows = [before, after].map((row) => readRow(seed, rowKey, row as Plain));
    const [from, to] = rows;
    if (from === undefined || to === undefined) return false;
    const change = changeOf(from, to, session);
    const when = { position, op, timestamp, session };
    appendChange(this.log, {
      type: 'WriteToLog',
      ...when,
      tenantId,
      table,
      change,
      key: rowKey,
      columns,
      before: from,
      after: to,
    });
    return true;
  }

  /** Undefined: it does not follow the one before. */
  private positionOf(key: string): number | undefined {
    let position = 0;
    for (let i = 0; i < 8; i++) position = position * 256 + (key.charCodeAt(i) - (i === 0 ? 128 : 0));
    this.place = position === this.position ? this.place + 1 : 0;
    const isNext = isNatural(position) && position >= this.position && key === intKey(position) + intKey(this.place);
    this.position = position;
    return isNext ? position : undefined;
  }

  private readShape(value: Plain): Shape | undefined {
    if (typeof value === 'number') return this.shapes[value];
    if (!isRecord(value) || Object.keys(value).length !== 2) return undefined;
    const { table, columns } = value as Readonly<Record<string, Plain>>;
    const read = readColumns(columns);
    if (!isName(table) || read === undefined) return undefined;
    const shape = { table, columns: read };
    const name = shapeName(shape);
    if (this.names.has(name)) return undefined;
    this.names.add(name);
    this.shapes.push(shape);
    return shape;
  }
}

/** Undefined: no row can look like that. */
function readRow(seed: Digest, key: string, value: Plain): StoredRow | null | undefined {
  if (value === null) return null;
  if (!isList(value)) return undefined;
  const [first, ...rest] = value;
  const expires = typeof first === 'number' && first < 0;
  const version = expires ? -first : first;
  const [expiresAt] = rest;
  const cells = expires ? rest.slice(1) : rest;
  if (!isNatural(version) || !cells.every(isCell)) return undefined;
  if (!expires) return makeRow(seed, key, version, cells);
  return isNatural(expiresAt) ? makeRow(seed, key, version, cells, expiresAt) : undefined;
}
