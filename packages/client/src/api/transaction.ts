import type { CommandInput, CommandResult, Expiring, Precondition, Row, RowCommandInput } from '@kimberlite/kernel';
import { invalidOption } from '../transport/driver.ts';
import { KimberliteError } from '../session/failure.ts';
import type { Columns, RowInput } from './typed-rows.ts';

type IfVersion = { readonly ifVersion?: number };
/** When the row is to expire, as of the commands by themselves. */
type Written = IfVersion & Expiring;

/**
 * Records a transaction's writes to one table. The methods can be chained; nothing is sent until the callback returns.
 */
export class TransactionTable<R extends object = Row> {
  private readonly table: string;
  private readonly add: (command: RowCommandInput) => void;

  constructor(table: string, add: (command: RowCommandInput) => void) {
    this.table = table;
    this.add = add;
  }

  /** Inserts a row. The transaction fails if a row has that primary key. */
  insert(row: RowInput<R>, options: Expiring = {}): this {
    return this.note({ type: 'Insert', table: this.table, row: row as Row, ...options });
  }

  /** Changes columns outside the primary key. The transaction fails if the row does not exist. */
  update(key: Columns<R>, set: Columns<R>, options: Written = {}): this {
    return this.note({ type: 'Update', table: this.table, key: key as Row, set: set as Row, ...options });
  }

  /** Inserts a row, or replaces the entire row. `ifVersion: 0` requires that the row does not exist. */
  upsert(row: RowInput<R>, options: Written = {}): this {
    return this.note({ type: 'Upsert', table: this.table, row: row as Row, ...options });
  }

  /** Deletes a row. The transaction fails if the row does not exist. */
  delete(key: Columns<R>, options: IfVersion = {}): this {
    return this.note({ type: 'Delete', table: this.table, key: key as Row, ...options });
  }

  private note(command: RowCommandInput): this {
    this.add(command);
    return this;
  }
}

/** Records a transaction's preconditions and writes. It is valid only inside the callback of `Tenant.transaction`. */
export class TransactionBuilder {
  private readonly conditions: Precondition[] = [];
  private readonly commands: RowCommandInput[] = [];
  private isClosed = false;

  /**
   * Requires that a row exists, or that it satisfies `exists: false`, `version` or `where`. Otherwise the transaction
   * fails with `PreconditionFailed`.
   * @example
   * tx.require({ table: 'patients', key: { id: 1 }, where: { ward: 2 } });
   */
  require(condition: Precondition): this {
    this.assertOpen();
    this.conditions.push(condition);
    return this;
  }

  /** Returns a handle that records writes to a table of this tenant. */
  table<R extends object = Row>(table: string): TransactionTable<R> {
    return new TransactionTable(table, (command) => {
      this.assertOpen();
      this.commands.push(command);
    });
  }

  /**
   * Returns the recorded command. The SDK calls this after the callback. Later additions throw, because they would not
   * be sent.
   */
  close(tenantId: number): CommandInput {
    this.isClosed = true;
    return { type: 'Transaction', tenantId, if: this.conditions, commands: this.commands };
  }

  private assertOpen(): void {
    if (!this.isClosed) return;
    throw new KimberliteError(
      invalidOption(
        'cannot add to a transaction after its callback has returned; read first, then build the transaction synchronously',
      ),
    );
  }
}

/**
 * Lets `build` note down a transaction. One that waits in between would go without what it notes afterwards: half of a
 * transaction, so it is refused.
 */
export function buildTransaction(tenantId: number, build: (tx: TransactionBuilder) => void): CommandInput {
  const tx = new TransactionBuilder();
  const built: unknown = build(tx);
  const command = tx.close(tenantId);
  if (!(built instanceof Promise)) return command;
  built.catch(() => undefined);
  const rule = 'the transaction callback must not be async; read first, then build the transaction synchronously';
  throw new KimberliteError(invalidOption(rule));
}

/** The results of a transaction's commands, in their order; null where one gives none. */
export function resultsOf(result: unknown): readonly (CommandResult | null)[] {
  if (typeof result === 'object' && result !== null && 'results' in result && Array.isArray(result.results)) {
    return result.results as readonly (CommandResult | null)[];
  }
  throw new TypeError('internal error: the transaction reply has no results');
}
