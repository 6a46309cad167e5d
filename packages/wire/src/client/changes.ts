import { isNatural, ok, type Result } from '@kimberlite/base';
import {
  type Change,
  type ChangePlace,
  ChangeReading,
  type ChangesRead,
  type ChangeFilter,
  type ColumnType,
  type Effect,
  type KernelState,
  type Row,
  type SendMessage,
  type Topic,
  validateChangeFilter,
  type Value,
} from '@kimberlite/kernel';
import { isColumnType, isList, isTextList } from './answers.ts';
import { pack, unpack, unpackViews } from '../encoding/msgpack.ts';
import { type WireError, wireError } from '../wire-error.ts';

// Changes as they travel to watchers: [shapes, changes]. What a table looks like is said once a message, its rows are lists
// of values. An empty body stands for no changes.
//   shape: [table, column names, column types] · change: [position, timestamp, session, shape, what, before, after]

/** A change as a client sees it. */
export interface WatchedChange extends Omit<Change, 'columns'> {
  readonly types: Readonly<Record<string, ColumnType>>;
}

export type { ChangePlace } from '@kimberlite/kernel';

/** One encoded batch of changes. `body` is null if none matched. `more` means that the state has further changes. */
export type ChangesOnWire =
  | {
      readonly type: 'changes';
      readonly body: Uint8Array | null;
      readonly next: ChangePlace;
      readonly more: boolean;
    }
  | Exclude<ChangesRead, { readonly type: 'changes' }>;

/** Reads changes for all watches that share a filter. */
export interface ChangeReader<State> {
  /** The topic that is notified when there may be more to read. */
  readonly topic: string;
  /** Approximate heap bytes that the reader retains. */
  readonly heapBytes: number;
  readonly next: (state: State, from: ChangePlace) => ChangesOnWire;
}

/** A notice for one client session. */
export type NoticeTo = Pick<SendMessage, 'session' | 'tenantId' | 'position' | 'notice' | 'message'>;

export interface Messages {
  /** The topics that may have new changes. */
  readonly topics: ReadonlySet<string>;
  readonly notices: readonly NoticeTo[];
}

/** The watch interface of a state machine. */
export interface ChangeFeed<State> {
  /** Creates a reader from the output of `encodeChangeFilter`. Never throws. */
  readonly watch: (body: Uint8Array) => Result<ChangeReader<State>, { readonly message: string }>;
  /** Extracts the topics and client notices from an op's effects. */
  readonly messages: (effects: readonly unknown[]) => Messages;
}

export const encodeChangeFilter = (filter: ChangeFilter): Uint8Array => pack(filter);

const valuesOf = (row: Row | null, names: readonly string[]): readonly Value[] | null =>
  row && names.map((name) => row[name] ?? null);

function encodeChanges(changes: readonly Change[]): Uint8Array {
  const shapes: [table: string, names: readonly string[], types: readonly ColumnType[]][] = [];
  const numbers = new Map<Change['columns'], number>();
  const packed = changes.map(({ position, timestamp, session, table, change, before, after, columns }) => {
    let number = numbers.get(columns);
    if (number === undefined || shapes[number]?.[0] !== table) {
      const named = columns.filter(({ name }) => name !== '');
      number = shapes.push([table, named.map(({ name }) => name), named.map(({ type }) => type)]) - 1;
      numbers.set(columns, number);
    }
    const names = shapes[number]?.[1] ?? [];
    return [position, timestamp, session, number, change, valuesOf(before, names), valuesOf(after, names)];
  });
  return new Uint8Array(pack([shapes, packed]));
}

const topicOf = (tenantId: number): Topic => `changes/${tenantId}`;

/** The changes that a kernel's state holds. */
export const changeFeed: ChangeFeed<KernelState> = {
  watch: (body) => {
    const decoded = unpackViews(body);
    if (!decoded.ok) return decoded;
    const { value, heapBytes } = decoded.value;
    const filter = validateChangeFilter(value);
    if (!filter.ok) return filter;
    const reading = new ChangeReading(filter.value);
    const next = (state: KernelState, from: ChangePlace): ChangesOnWire => {
      const read = reading.next(state, from);
      if (read.type !== 'changes') return read;
      const { changes, next: place } = read;
      const more = place.taken > 0 || place.through < state.position;
      return { type: 'changes', body: changes.length === 0 ? null : encodeChanges(changes), next: place, more };
    };
    return ok({ topic: topicOf(filter.value.tenantId), heapBytes, next });
  },
  messages: (effects) => {
    const topics = new Set<string>();
    const notices: NoticeTo[] = [];
    // The replica hands on what this very state machine gave it.
    let changed = 0;
    for (const effect of effects as readonly Effect[]) {
      if (effect.type === 'WriteToLog') {
        if (effect.tenantId !== changed) topics.add(topicOf(effect.tenantId));
        changed = effect.tenantId;
      } else if (effect.type === 'BroadcastMessage') topics.add(effect.topic);
      else if (effect.type === 'SendMessage') {
        if (effect.inbox === undefined) notices.push(effect);
        else topics.add(topicOf(effect.tenantId ?? 0));
      }
    }
    return { topics, notices };
  },
};

type Shape = readonly [table: string, names: readonly string[], types: readonly ColumnType[]];

function isShape(value: unknown): value is Shape {
  if (!isList(value) || value.length !== 3) return false;
  const [table, names, types] = value;
  if (typeof table !== 'string' || !isTextList(names) || names.includes('__proto__')) return false;
  return isList(types) && types.length === names.length && types.every(isColumnType);
}

const kinds: Readonly<Record<Change['change'], true>> = {
  insert: true,
  update: true,
  delete: true,
  expire: true,
  drop: true,
};
const isKind = (value: unknown): value is Change['change'] => typeof value === 'string' && Object.hasOwn(kinds, value);

/** Undefined: it is not what a row looks like. */
function rowOf(names: readonly string[], values: unknown): Row | null | undefined {
  if (values === null) return null;
  if (!isList(values) || values.length !== names.length) return undefined;
  const row: Record<string, Value> = {};
  for (let i = 0; i < names.length; i++) row[names[i] as string] = values[i] as Value;
  return row;
}

function changeOf(value: unknown, shapes: readonly Shape[]): WatchedChange | null {
  if (!isList(value) || value.length !== 7) return null;
  const [position, timestamp, session, number, change, from, to] = value;
  const shape = isNatural(number) ? shapes[number] : undefined;
  if (shape === undefined || !isKind(change)) return null;
  if (!isNatural(position) || !isNatural(timestamp) || !isNatural(session)) return null;
  const [table, names, kindsOfColumns] = shape;
  const before = rowOf(names, from);
  const after = rowOf(names, to);
  if (before === undefined || after === undefined) return null;
  const types = rowOf(names, kindsOfColumns) as WatchedChange['types'];
  return { position, timestamp, session, table, change, before, after, types };
}

/** Decodes a batch of changes. Never throws. */
export function decodeChanges(body: Uint8Array): Result<readonly WatchedChange[], WireError> {
  if (body.length === 0) return ok([]);
  const value = unpack(body);
  if (!value.ok) return value;
  const refused = wireError('shape', 'malformed batch of changes');
  const [shapes, packed] = isList(value.value) ? value.value : [];
  if (!isList(shapes) || !shapes.every(isShape) || !isList(packed)) return refused;
  const changes: WatchedChange[] = [];
  for (const each of packed) {
    const change = changeOf(each, shapes);
    if (change === null) return refused;
    changes.push(change);
  }
  return ok(changes);
}
