import { PackedWriter, type Plain } from '../packed/packed.ts';
import { commandDefinitions } from '../commands/command-definitions.ts';
import type { LoggedCommand, Parsed } from '../commands/command.ts';
import type { Where } from '../queries/query-types.ts';
import type { Unknowns } from '../validation/validate-value.ts';
import { type Fields, PackedFields, writeScalar } from '../packed/packed-fields.ts';
import { PackedJson } from '../packed/packed-json.ts';
import { PackedWhere, type WhereShape } from '../queries/packed-where.ts';
import type { Cell } from '../values/value.ts';
import { commandMembers } from './members.ts';
import { whereShapeOf } from './prepare-shape.ts';
import { blankWrite, isSearch } from './read-call.ts';
import { currentRoots } from './shape-trie.ts';
import { CallWriter } from './write-call.ts';

// Converts a valid plain command to the parsed form, with packed rows and conditions, which is the only form that
// command handlers take. Lists of column names are interned per table, so that columns are looked up and conditions
// compiled once for all commands with those names.

/** Values share buffers of this size, which are never overwritten. A command that is kept keeps its buffer alive. */
const slabBytes = 16_384;
/**
 * A new buffer is started when the current one has less free space than this. A value that still does not fit makes the
 * buffer grow.
 */
const freeBytesMin = 1_024;

let slab = /* @__PURE__ */ new PackedWriter(slabBytes);

const { hasOwnProperty } = Object.prototype;

/**
 * The buffer for the values that follow. Each call changes its `stamp`, so that a writer notices if another has
 * interrupted it.
 */
export function freeSlab(): PackedWriter {
  if (slab.length > slabBytes - freeBytesMin) slab = new PackedWriter(slabBytes);
  slab.stamp += 1;
  return slab;
}

/** Packs a valid row, key or assignment for a table of this name. */
export function parseFields(table: string, fields: Fields): PackedFields {
  if (fields instanceof PackedFields) return fields;
  const from = freeSlab().length;
  let step = currentRoots().columns.to(table);
  for (const name in fields) {
    if (!hasOwnProperty.call(fields, name)) continue;
    const value = fields[name];
    if (typeof value === 'object') slab.plain(value);
    else writeScalar(slab, value as Cell);
    step = step.to(name);
  }
  const list = step.columns();
  return new PackedFields(list.names, slab.bytes, slab.data, from, list);
}

const guards = /* @__PURE__ */ new CallWriter();

export function parseGuard(table: string, where: unknown): PackedWhere {
  if (where instanceof PackedWhere) return where;
  const from = freeSlab().length;
  const step = guards.writeWhere(currentRoots().guards.to(table), where);
  if (step === null) return new PackedWhere({ template: where as Where, arities: null }, slab.bytes, slab.data, from);
  slab.range(guards.values.data, 0, guards.values.length);
  step.known ??= whereShapeOf(JSON.parse(step.json())[table] as Where);
  return new PackedWhere(step.known as WhereShape, slab.bytes, slab.data, from);
}

function parseMessage(message: unknown): PackedJson {
  if (message instanceof PackedJson) return message;
  const from = freeSlab().length;
  slab.plain(message as Plain);
  return new PackedJson(slab.bytes, slab.data, from);
}

function parseMember(name: string, value: unknown, type: unknown, table: string): unknown {
  switch (commandMembers.get(name)?.kind) {
    case 'fields':
      return parseFields(table, value as Fields);
    case 'where':
      return isSearch(type) ? value : parseGuard(table, value);
    case 'json':
      return parseMessage(value);
    case 'list':
      return name === 'rows' ? parseRows(table, value as Fields[]) : (value as Unknowns[]).map(parseItem);
    default:
      return value;
  }
}

const parseRows = (table: string, rows: readonly Fields[]): PackedFields[] =>
  rows.map((row) => parseFields(table, row));

/** A command, a precondition or a read. */
function parseItem(item: Unknowns): object {
  const { type, table } = item;
  const isWrite = type !== undefined && table !== undefined;
  const parsed = isWrite ? blankWrite(type, item['tenantId'], table) : {};
  for (const name in item) {
    if (isWrite && (name === 'type' || name === 'tenantId' || name === 'table')) continue;
    const value = item[name];
    if (value !== undefined && hasOwnProperty.call(item, name))
      parsed[name] = parseMember(name, value, type, table as string);
  }
  return parsed;
}

/** The parsed form of a valid command. Any of its members may be parsed already. */
export function parseCommand<C extends LoggedCommand>(command: C): Parsed<C['type']> {
  const hasData = command.type === 'Transaction' || commandDefinitions[command.type].inTransaction;
  return (hasData ? parseItem(command as unknown as Unknowns) : command) as Parsed<C['type']>;
}
