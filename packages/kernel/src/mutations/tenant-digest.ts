import { Digest, PackedWriter, type Plain, scratch, tenantKey, zeroDigest } from '@kimberlite/language/packed';
import { uuidCount } from '../commands/rows/generated-uuids.ts';
import type { Draft } from '../draft/draft.ts';
import { columnsHash } from '../rows/entry-hash.ts';
import type { Derived } from '../state/derived.ts';
import type { TableState } from '../state/state.ts';

const input = new PackedWriter();
const hashes = new WeakMap<object, Digest>();

/** Adds the hash of an immutable part of a schema to `input`. The hash is cached by the part's identity. */
function addPart(part: object | undefined): void {
  if (part === undefined || (Array.isArray(part) && part.length === 0)) return input.u8(0);
  let hash = hashes.get(part);
  if (hash === undefined) {
    hash = new Digest();
    scratch.reset().plain(part as Plain);
    scratch.hash(hash, zeroDigest);
    hashes.set(part, hash);
  }
  input.lanes(hash);
}

function addDerived({ key, filled, problem }: Derived): void {
  input.byteString(key);
  input.u8(filled === null ? 0 : problem === null ? 1 : 2);
}

function addTable(draft: Draft, table: TableState): void {
  const { columns, keyPlaces } = table;
  input.lanes(table.seed);
  input.lanes(table.digest);
  input.lanes(columnsHash(columns));
  input.i64(table.created);
  input.cell(table.lastId);
  input.cell(table.alteration !== null);
  // Hash each column's nullability and the key's places afresh. They decide how keys are encoded, and the cached hash
  // of the columns would hide memory corruption in them.
  let at = input.length;
  input.skip(columns.length + keyPlaces.length);
  const { bytes } = input;
  for (let i = 0; i < columns.length; i++) bytes[at++] = columns[i]?.nullable ? 1 : 0;
  for (let i = 0; i < keyPlaces.length; i++) bytes[at++] = keyPlaces[i] as number;
  addPart(table.references);
  addPart(table.checks);
  for (const key of table.indexes) {
    const index = draft.indexOf(key);
    addDerived(index);
    addPart(index.places);
    input.cell(index.search ? 'search' : index.unique);
    input.cell(index.ignoreCase && (index.folding ?? true));
  }
  for (const key of table.projections) {
    const projection = draft.projectionOf(key);
    addDerived(projection);
    addPart(projection.where);
    addPart(projection.groupBy);
    addPart(projection.aggregates);
    input.cell(projection.folding ?? null);
  }
}

/**
 * A hash of all that a mutation of this tenant can depend on: its rows with their versions, its schema, quotas and
 * counters, and the op. Tables keep the sums of their rows' hashes, so it reads no row. It leaves out how far a build
 * has come.
 */
export function tenantDigest(draft: Draft, tenantId: number): Digest {
  const tenant = draft.tenant(tenantId);
  input.reset().i64(tenantId);
  input.i64(draft.op);
  input.i64(draft.timestamp);
  input.i64(uuidCount(draft, tenantId));
  input.cell(tenant?.created ?? null);
  input.cell(tenant?.quotaBytes ?? null);
  input.cell(tenant?.quotaRows ?? null);
  const at = draft.tables.ascend(tenantKey(tenantId));
  for (; at.key !== undefined && at.value.tenantId === tenantId; at.next()) addTable(draft, at.value);
  const digest = new Digest();
  input.hash(digest, zeroDigest);
  return digest;
}
