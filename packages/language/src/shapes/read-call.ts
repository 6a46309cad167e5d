import { isNatural, requestBodyBytesMax } from '@kimberlite/base';
import { int64At, tags } from '../packed/packed.ts';
import type { ParsedCommand } from '../commands/command.ts';
import { conditionsMax } from '../limits/limits.ts';
import type { Query } from '../queries/query-types.ts';
import { type ColumnList, PackedFields, packedValue, rowOfFields } from '../packed/packed-fields.ts';
import { isJsonTag, PackedJson } from '../packed/packed-json.ts';
import { PackedWhere, plainWhere, type WhereShape } from '../queries/packed-where.ts';
import { checkedEnd, malformed } from './check-values.ts';
import { type Member, positions, shapeDefinitionBytes } from './members.ts';
import type { PreparedShape, Slot } from './prepare-shape.ts';

type Item = Record<string, unknown>;

const none: readonly never[] = [];

/**
 * Whether the item searches for rows. Its plan depends on its operands, so its `where` is decoded to plain data. Any
 * other `where` only guards one row.
 */
export const isSearch = (type: unknown): boolean =>
  type === 'UpdateWhere' || type === 'DeleteWhere' || type === 'Query';

/**
 * A valid read by primary key. It is equivalent to a query with a limit of two: finding a second row shows that the key
 * was incomplete.
 */
export interface KeyRead {
  readonly tenantId: number;
  readonly table: string;
  readonly key: PackedFields;
  readonly select: readonly string[] | undefined;
}

/** An item before its slots are filled. */
function blank({ type, table, positions: at }: PreparedShape, tenantId: number): Item {
  if (at === positions.get) return { tenantId, table, key: undefined, select: undefined };
  if (at === positions.query) return { tenantId, table };
  if (at === positions.read) return { after: undefined, table, key: undefined, digest: undefined };
  if (type === undefined) return { table, key: undefined, exists: undefined, version: undefined, where: undefined };
  if (type === 'Transaction') {
    return {
      type,
      tenantId,
      if: none,
      commands: none,
      idempotencyId: undefined,
      reads: undefined,
      result: undefined,
      failure: undefined,
      fingerprint: undefined,
      types: undefined,
    };
  }
  if (type === 'Schedule') return { type, tenantId, if: none, commands: none };
  return table === undefined ? { type, tenantId } : blankWrite(type, tenantId, table);
}

/**
 * Creates an empty write command. All writes get the same members in the same order, so that V8 gives them one hidden
 * class.
 */
export function blankWrite(type: unknown, tenantId: unknown, table: unknown): Item {
  return {
    type,
    tenantId,
    table,
    returning: undefined,
    orderBy: undefined,
    merge: undefined,
    types: undefined,
    key: undefined,
    row: undefined,
    rows: undefined,
    set: undefined,
    add: undefined,
    min: undefined,
    max: undefined,
    where: undefined,
    limit: undefined,
    ifVersion: undefined,
    ttlMs: undefined,
    expiresAt: undefined,
    idempotencyId: undefined,
  };
}

/** Sets a member of an item. Common names are spelled out, because assigning by a computed name takes a hash lookup. */
export function setMember(item: Item, name: string, value: unknown): void {
  if (name === 'key') item['key'] = value;
  else if (name === 'row') item['row'] = value;
  else if (name === 'set') item['set'] = value;
  else if (name === 'add') item['add'] = value;
  else if (name === 'where') item['where'] = value;
  else if (name === 'commands') item['commands'] = value;
  else if (name === 'if') item['if'] = value;
  else item[name] = value;
}

/** Reads and validates the calls that `CallWriter` wrote into one request. Deterministic, and never throws. */
export class CallReader {
  readonly bytes: Uint8Array;
  readonly data: DataView;
  /** The offset after the latest call. */
  at = 0;
  /** The commands, preconditions, rows and nested records so far. */
  items = 0;
  /** The bytes of values and shapes that were expanded into objects. */
  decodedBytes = 0;
  /** The size of the calls so far, with each shape written out at each use. */
  expandedBytes = 0;
  private definitionBytes = 0;
  private shapes: readonly PreparedShape[] = none;
  private tenantId = 0;
  /** The number of conditions in the current list of preconditions. */
  private conditions = 0;

  constructor(bytes: Uint8Array, data: DataView) {
    this.bytes = bytes;
    this.data = data;
  }

  /** Counts this many shape definitions towards the request's size limit. */
  countDefinitions(shapes: number): void {
    this.definitionBytes += shapes * shapeDefinitionBytes;
  }

  /**
   * Whether the request would exceed its size limit with every use of a shape written out. Without this check, a small
   * request could cause any amount of work.
   */
  private get isTooLarge(): boolean {
    return this.expandedBytes + this.definitionBytes > requestBodyBytesMax;
  }

  /** The call at `at`, whose fields are views of the request. Null if it is malformed. */
  readCommand(shapes: readonly PreparedShape[], at: number): ParsedCommand | null {
    return this.read(shapes, at, positions.alone) as ParsedCommand | null;
  }

  /** Reads a query as plain data. Null if it is malformed. */
  readQuery(shapes: readonly PreparedShape[], at: number): Query | null {
    return this.read(shapes, at, positions.query) as Query | null;
  }

  /** Decodes a read by key. Null if it is malformed. */
  readGet(shapes: readonly PreparedShape[], at: number): KeyRead | null {
    return this.read(shapes, at, positions.get) as KeyRead | null;
  }

  private read(shapes: readonly PreparedShape[], at: number, position: number): object | null {
    if (at + 8 > this.bytes.length) return null;
    const tenantId = int64At(this.data, at);
    if (!isNatural(tenantId) || tenantId === 0) return null;
    this.shapes = shapes;
    // `| 0` makes V8 store a small id as an integer instead of a boxed float, like the ids in the state.
    this.tenantId = tenantId === (tenantId | 0) ? tenantId | 0 : tenantId;
    this.at = at + 8;
    const call = this.item(position);
    this.expandedBytes += this.at - at;
    return this.isTooLarge ? null : call;
  }

  private item(position: number): object | null {
    const shape = this.at < this.bytes.length ? this.shapes[this.bytes[this.at++] as number] : undefined;
    if (shape === undefined || (shape.positions & position) === 0) return null;
    this.items++;
    this.conditions += shape.conditions;
    this.expandedBytes += shape.useBytes;
    if (this.isTooLarge) return null;
    const { slots } = shape;
    if (position === positions.row) return this.fields((slots[0] as Slot).columns as ColumnList, true) ?? null;
    return this.fill(blank(shape, this.tenantId), slots, shape);
  }

  private fill(item: Item, slots: readonly Slot[], shape: PreparedShape): Item | null {
    for (let i = 0; i < slots.length; i++) {
      const slot = slots[i] as Slot;
      const value = this.member(slot, shape);
      if (value === undefined) return null;
      setMember(item, slot.name, value);
    }
    return item;
  }

  /** Reads the value of one member. Returns undefined if it is malformed. */
  private member(slot: Slot, shape: PreparedShape): unknown {
    const { member } = slot;
    switch (member.kind) {
      case 'fields':
        return this.fields(slot.columns as ColumnList, member.takesNull);
      case 'where':
        return this.where(slot, shape);
      case 'json': {
        const { bytes, at } = this;
        return this.pass() && isJsonTag(bytes[at] as number) ? new PackedJson(bytes, this.data, at) : undefined;
      }
      case 'list':
        return this.list(member, slot.position);
      case 'value': {
        const { at } = this;
        if (!this.passScalar()) return undefined;
        this.decodedBytes += this.at - at;
        const value = packedValue(this, at);
        return member.accepts(value, shape.type) ? value : undefined;
      }
      case 'constant':
        return slot.normal;
      case 'tenant':
        return this.tenantId;
      case 'record':
        this.items++;
        return slot.slots.length === 0 ? slot.normal : (this.fill({}, slot.slots, shape) ?? undefined);
    }
  }

  private pass(): boolean {
    this.at = checkedEnd(this, this.at);
    return this.at !== malformed;
  }

  private passScalar(): boolean {
    const tag = this.bytes[this.at];
    return tag !== tags.list && tag !== tags.record && this.pass();
  }

  private fields(columns: ColumnList, takesNull: boolean): PackedFields | undefined {
    const { names } = columns;
    const { bytes, at } = this;
    for (let i = 0; i < names.length; i++) {
      if ((!takesNull && bytes[this.at] === tags.null) || !this.pass()) return undefined;
    }
    return new PackedFields(names, bytes, this.data, at, columns);
  }

  private where(
    { where, lengthsMax }: Slot,
    { type, positions: position, useBytes }: PreparedShape,
  ): object | undefined {
    const { bytes, at: from } = this;
    for (let i = 0; i < lengthsMax.length; i++) {
      const { at } = this;
      if (!this.passScalar()) return undefined;
      if (this.at - at > (lengthsMax[i] as number)) return undefined;
    }
    const packed = new PackedWhere(where as WhereShape, bytes, this.data, from);
    if (!isSearch(type) && position !== positions.read) return packed;
    this.decodedBytes += useBytes + this.at - from;
    return plainWhere(packed);
  }

  private list({ countMin, countMax }: Member & { kind: 'list' }, position: number): readonly object[] | undefined {
    if (this.at + 2 > this.bytes.length) return undefined;
    const count = this.data.getUint16(this.at);
    this.at += 2;
    if (count < countMin || count > countMax) return undefined;
    if (count === 0) return none;
    const items = new Array<object>(count);
    this.conditions = 0;
    for (let i = 0; i < count; i++) {
      const item = this.item(position);
      if (item === null) return undefined;
      items[i] = item;
    }
    return this.conditions > conditionsMax ? undefined : items;
  }
}

/** A command of any form as plain data, as MessagePack would have delivered it. */
export function plainCommand(command: object): object {
  const plain: Item = {};
  for (const [name, value] of Object.entries(command)) {
    if (value instanceof PackedWhere) plain[name] = plainWhere(value);
    else if (value instanceof PackedJson) plain[name] = packedValue(value, value.from);
    else if (name === 'if' || name === 'commands' || (name === 'reads' && value !== undefined))
      plain[name] = value.map(plainCommand);
    else if (name === 'rows' && value !== undefined) plain[name] = value.map(rowOfFields);
    else if (value !== undefined) plain[name] = rowOfFields(value);
  }
  return plain;
}
