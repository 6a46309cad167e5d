import { expect } from 'vitest';
import { Auditor, type CommandInput, decode, encode, recomputeStateHash, type Row, stateHash } from '../src/index.ts';
import { Kernel } from './kernel.ts';

/** A kernel of protocol version 3 with one tenant. */
export class ConstrainedKernel extends Kernel {
  override version = 3;

  constructor() {
    super();
    this.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
  }

  try(type: string, table: string, members: object) {
    return this.run({ type, tenantId: 1, table, ...members } as CommandInput);
  }

  /** Runs a command that must succeed, and returns its result. */
  do(type: string, table: string, members: object = {}) {
    const outcome = this.try(type, table, members);
    if (!outcome.ok) throw new Error(outcome.error.message);
    return outcome.result;
  }

  /** Runs a command that must be rejected without a trace. */
  refuse(type: string, table: string, members: object = {}) {
    const { digest } = this.state;
    const error = this.error({ type, tenantId: 1, table, ...members } as CommandInput);
    if (this.state.work.size === 0) expect(this.state.digest).toEqual(digest);
    return error;
  }

  create(table: string, columns: object, members: object = {}) {
    this.do('CreateTable', table, { columns: { id: 'int', ...columns }, primaryKey: ['id'], ...members });
  }

  fill(table: string, count: number, rowOf: (id: number) => object, first = 1) {
    this.do('InsertMany', table, {
      rows: Array.from({ length: count }, (_, i) => ({ id: first + i, ...rowOf(first + i) })),
    });
  }

  all(table: string, query: object = {}): readonly Row[] {
    return this.rows({ tenantId: 1, table, limit: 10_000, ...query });
  }

  ids(table: string, where: object = {}) {
    return this.all(table, { where }).map(({ id }) => id);
  }

  schema(table: string): Row {
    return this.all('$tables', { where: { table } })[0] as Row;
  }

  /** Checks the state's hash and counts, and continues from its checkpoint. */
  restart() {
    const { state } = this;
    expect(recomputeStateHash(state)).toBe(stateHash(state));
    const decoded = decode(encode(state));
    if (!decoded.ok) throw new Error(decoded.error);
    const summary = (each: typeof state) => [stateHash(each), each.usedBytes, each.work.size];
    expect(summary(decoded.value)).toEqual(summary(state));
    const auditor = new Auditor();
    let step = auditor.next(state);
    while (step.type === 'more') step = auditor.next(state);
    expect(step).toEqual({ type: 'whole' });
    this.state = decoded.value;
  }
}
