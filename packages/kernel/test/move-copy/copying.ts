import { protocolVersion, SegmentUnavailable } from '@kimberlite/base';
import { expect } from 'vitest';
import { changesOf } from '../../src/history/change-log.ts';
import {
  Batch,
  ChangeReading,
  decode,
  encode,
  query,
  recomputeStateHash,
  stateHash,
  validateQuery,
} from '../../src/index.ts';
import { readPart } from '../../src/move/read-part.ts';
import { outcomesOf } from '../../src/state/idempotency-window.ts';
import { tenantKey } from '../../../language/src/packed/key.ts';
import { acceptable } from '../arbitrary.ts';
import { audit, StoredReplica, valueOf } from '../catalog/stored-replica.ts';

export const opUs = 700;
const owner = tenantKey(1);
const peer = { cluster: 'c'.repeat(32), endpoints: ['ws://127.0.0.1:1'] };

/** A cluster whose state is in segments, with no cache. */
export class Side extends StoredReplica {
  timestamp = this.state.timestamp;
  version: number = protocolVersion;
  /** The reads that succeed in the first attempt at each command or part. */
  readsBeforeFailure = Number.POSITIVE_INFINITY;

  /** The share of the caller of the next commands. */
  share: string | undefined;

  retried<T>(work: () => T): T {
    this.readsLeft = this.readsBeforeFailure;
    try {
      return work();
    } catch (error) {
      if (!(error instanceof SegmentUnavailable)) throw error;
      return work();
    } finally {
      this.readsLeft = Number.POSITIVE_INFINITY;
      this.cache.trim();
    }
  }

  apply(command) {
    const { state, version } = this;
    this.timestamp += opUs;
    const entry = { position: state.position + 1, op: state.op + 1, timestamp: this.timestamp, session: 7, version };
    return this.retried(() => {
      const batch = new Batch(state);
      const outcome = batch.apply({ ...entry, command, share: this.share });
      this.state = batch.finish();
      return outcome;
    });
  }

  /** Undefined if the command is invalid. */
  try(raw) {
    return acceptable([raw]).map((command) => this.apply(command))[0];
  }

  do(type: string, members: object = {}) {
    const outcome = this.try({ type, tenantId: 1, ...members }) ?? this.try({ type, ...members });
    if (!outcome?.ok) throw new Error(outcome?.error.message ?? `${type} is invalid`);
    return outcome;
  }

  create(table: string, columns: object = {}, members: object = {}) {
    this.do('CreateTable', { table, columns: { id: 'int', ...columns }, primaryKey: ['id'], ...members });
  }

  fill(table: string, count: number, rowOf = (_id: number) => ({}), first = 1) {
    const rows = Array.from({ length: count }, (_, i) => ({ id: first + i, ...rowOf(first + i) }));
    this.do('InsertMany', { table, rows });
  }

  rows(table: string, members: object = {}) {
    const answer = query(this.state, valueOf(validateQuery({ tenantId: 1, table, ...members })));
    return answer.ok ? answer.value.rows : answer.error.code;
  }

  /** An equal state that shares nothing with this one. */
  reloaded() {
    const state = valueOf(decode(encode(this.state)));
    expect([stateHash(state), state.usedBytes]).toEqual([stateHash(this.state), this.state.usedBytes]);
    return new Side(state);
  }

  /** Checks the state in both encodings, and continues from its checkpoint. */
  check() {
    const { state } = this;
    expect(audit(state)).toEqual({ type: 'whole' });
    expect(recomputeStateHash(state)).toBe(stateHash(state));
    const { root } = this.reloaded().write();
    expect(this.restart()).toBe(root);
    valueOf(this.verify());
  }
}

export function newSource() {
  const source = new Side();
  source.timestamp = 1_000_000;
  source.do('CreateTenant', { name: 'one' });
  return source;
}

export function valuesOf(map, prefix = '') {
  const values = [];
  for (const at = map.ascend(prefix); at.key?.startsWith(prefix); at.next()) values.push(at.value);
  return values;
}

const text = (value: unknown) =>
  JSON.stringify(value, (_, each) =>
    typeof each === 'bigint' ? `${each}n` : each instanceof Uint8Array ? each.join() : each,
  );

function watched({ state }: Side, through: number) {
  const [reading, changes] = [new ChangeReading({ tenantId: 1, table: null }), []];
  for (let place = { through, taken: 0 }; place.through < state.position;) {
    const read = reading.next(state, place);
    if (read.type !== 'changes') return read.type;
    changes.push(...read.changes);
    place = read.next;
  }
  return changes;
}

/** The tenant as its readers see it, found without the digest. */
function observe(side: Side, past: number) {
  const { state } = side;
  const [log, window] = [state.changes.get(owner), state.idempotency.get(owner)];
  const { edit, move, pause, lineage, ...tenant } = state.tenants.get(owner);
  const named = [...valuesOf(state.tables, owner), ...valuesOf(state.projections, owner)];
  const names = named.map(({ name }) => name).filter((name) => name[0] !== '$');
  return {
    tenant,
    tables: valuesOf(state.tables, owner).map(({ name, lastId, referrers, rows }) =>
      text([name, lastId, referrers, valuesOf(rows).map((row) => [row.version, row.expiresAt, row.cells])]),
    ),
    answers: [...names, '$tables', '$indexes', '$timers', '$actions'].map((table) => side.rows(table)),
    past: names.map((table) => side.rows(table, { at: past })),
    watched: watched(side, past),
    log: log && [log.floor, log.trimmed, log.retainBytes, log.version1Bytes, log.version2Bytes],
    changes: log && [...changesOf(log)].map((it) => text([it.position, it.table, it.before?.cells, it.after?.cells])),
    outcomes: [...(window ? outcomesOf(window) : [])].map((it) => [
      it.idempotencyId,
      it.commandHash,
      it.outcome,
      it.owner,
    ]),
  };
}

let moves = 0;

/** A move of tenant 1, taken step by step. */
export class Copying {
  readonly source: Side;
  readonly target: Side;
  cursor: string | null = null;
  digest: string | null = null;
  parts = 0;
  hidesSubjects = true;
  readonly move = String(++moves).padStart(32, '0');
  readonly copy: number;
  private readonly began: number;

  constructor(source: Side, target = new Side()) {
    this.source = source;
    this.target = target;
    this.began = this.step(source, 'begin', peer).position;
    this.copy = this.step(target, 'receive', peer).position;
  }

  step(side: Side, step: string, members: object = {}) {
    return side.do('MoveTenant', { move: this.move, step, ...members });
  }

  read(bytesMax?: number) {
    const read = this.source.retried(() =>
      readPart(this.source.state, 1, this.cursor, bytesMax, this.hidesSubjects, this.target.version >= 6),
    );
    if (!read.ok) throw new Error(read.error.message);
    return read.value;
  }

  tryStore(part: Uint8Array) {
    return this.target.apply({
      type: 'MoveTenant',
      tenantId: 1,
      move: this.move,
      step: 'store',
      copy: this.copy,
      part,
    });
  }

  next(bytesMax?: number) {
    const read = this.read(bytesMax);
    const { cursor, digest } = this.step(this.target, 'store', { copy: this.copy, part: read.part }).result.move;
    expect([cursor, digest]).toEqual([read.cursor, read.digest]);
    expect(read.part.length).toBeLessThan(1_040_000);
    Object.assign(this, { cursor, digest, parts: this.parts + 1 });
    return read;
  }

  confirm() {
    if (this.cursor !== null) this.step(this.source, 'confirm', { cursor: this.cursor });
  }

  catchUp(bytesMax?: number, between = () => {}) {
    for (let read = this.next(bytesMax); !read.isCurrent; read = this.next(bytesMax)) {
      if (this.parts > 2_000) throw new Error('the copy does not converge');
      if (read.isBuilding) this.source.do('ContinueWork');
      between();
    }
  }

  /** Completes the move, and compares the two tenants. */
  finish() {
    const { source, target, copy, began } = this;
    this.catchUp();
    const { digest } = this;
    const expected = observe(source, began);
    const { position, timestamp } = this.step(source, 'release', { copy, digest });
    target.timestamp = Math.max(target.timestamp, timestamp);
    this.step(target, 'activate', { copy, digest, position, timestamp });
    this.step(source, 'finish');
    expect(observe(target, began)).toEqual(expected);
    for (const side of [source, target]) expect(valuesOf(side.state.tables, tenantKey(0))).toEqual([]);
    target.check();
    source.check();
  }
}
