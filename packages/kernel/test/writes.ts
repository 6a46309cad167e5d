import { expect } from 'vitest';
import { type ColumnInput, type CommandInput, type Row, stateHash } from '../src/index.ts';
import { expectSound, restored } from './histories/compare-batches.ts';
import { Kernel } from './kernel.ts';

export const at = { tenantId: 1, table: 't' } as const;

export const range = (count: number, from = 0): number[] => Array.from({ length: count }, (_, i) => from + i);

/** A kernel under protocol version 2 with one table, whose key is `id`. */
export class OneTable extends Kernel {
  constructor(columns: Readonly<Record<string, ColumnInput>>, rows: readonly Row[] = []) {
    super();
    this.version = 2;
    this.run({ type: 'CreateTenant', tenantId: 1, name: 'one' });
    this.result({ type: 'CreateTable', columns: { id: 'int', ...columns }, primaryKey: ['id'] });
    if (rows.length > 0) this.result({ type: 'InsertMany', rows });
  }

  /** The result of a command that must succeed. */
  result(command: object): unknown {
    const outcome = this.run(onTable(command));
    if (!outcome.ok) throw new Error(outcome.error.message);
    return outcome.result;
  }

  /** The error of a command that must be rejected and change nothing. */
  rejection(command: object) {
    const { digest } = this.state;
    const error = this.error(onTable(command));
    expect(this.state.digest).toEqual(digest);
    return error;
  }

  get all(): readonly Row[] {
    return this.rows({ ...at, limit: 10_000 });
  }

  /** Restarts from a checkpoint. */
  restart(): void {
    expectSound(this.state);
    const hash = stateHash(this.state);
    this.state = restored(this.state);
    expect(stateHash(this.state)).toBe(hash);
  }
}

export const onTable = (command: object): CommandInput =>
  ({ ...('commands' in command ? { type: 'Transaction', tenantId: 1 } : at), ...command }) as CommandInput;
