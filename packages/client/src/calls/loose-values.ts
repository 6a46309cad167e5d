import type { KimberliteError } from '../session/failure.ts';
import type { ReadOptions } from './call-types.ts';
import type { Executor } from './executor.ts';

// A loose value is one that the stored table allows but the application's definition does not: a null in a column that
// is defined as required, or other text in one that is defined as a uuid. Release 0.3.0 returned such values as they
// are. They are an error only in a table that has been altered, where they show that the definition is outdated.

/** A kind of value that a column's definition does not allow, although the application may expect it. */
export interface LooseValue {
  /** The same for every such value of the column. */
  readonly id: string;
  readonly column: string;
  readonly isNull: boolean;
  /** The tables that it may come from. */
  readonly tables: () => readonly string[];
  readonly error: () => KimberliteError;
}

/** Is called before a loose value is returned, and may throw to refuse it. */
export type OnLoose = (value: LooseValue) => void;

export const refuseLoose: OnLoose = ({ error }) => {
  throw error();
};

/**
 * Decides whether a client may return values that its definitions do not allow. It remembers the kinds that it has
 * accepted, so each column costs one query.
 */
export class LooseValues {
  private readonly accepted = new Set<string>();
  private readonly database: Pick<Executor, 'query'>;
  private readonly cluster: { readonly acceptsTypes: boolean };

  constructor(database: Pick<Executor, 'query'>, cluster: { readonly acceptsTypes: boolean }) {
    this.database = database;
    this.cluster = cluster;
  }

  /**
   * Whether the value is accepted without a further check. It always is on a cluster too old to check types, which does
   * not record alterations either.
   */
  isAccepted(tenantId: number, { id }: LooseValue): boolean {
    return !this.cluster.acceptsTypes || this.accepted.has(`${tenantId} ${id}`);
  }

  /** Asks the cluster. Returns the first value that comes from an altered table. */
  async findRefused(
    tenantId: number,
    values: Iterable<LooseValue>,
    { consistency, signal, timeoutMs }: ReadOptions = {},
  ): Promise<LooseValue | undefined> {
    const options = { signal, timeoutMs, ...(consistency && { consistency }) };
    for (const value of values) {
      for (const table of value.tables()) {
        const query = { tenantId, table: '$tables', where: { table }, select: ['replaced'] };
        const [row] = (await this.database.query(query, options)).rows;
        if (Object.keys(row?.['replaced'] ?? {}).length > 0) return value;
      }
      this.accepted.add(`${tenantId} ${value.id}`);
    }
    return undefined;
  }

  /** Runs a conversion, and returns its result with the loose values that are not yet accepted, if any. */
  collect<T>(tenantId: number, convert: (onLoose: OnLoose) => T): readonly [T, ReadonlySet<LooseValue> | undefined] {
    let open: Set<LooseValue> | undefined;
    const result = convert((value) => {
      if (open?.has(value) !== true && !this.isAccepted(tenantId, value)) (open ??= new Set()).add(value);
    });
    return [result, open];
  }

  /** Runs a conversion, and rejects if it has met a loose value of an altered table. */
  convert<T>(tenantId: number, convert: (onLoose: OnLoose) => T, options?: ReadOptions): T | Promise<T> {
    const [result, open] = this.collect(tenantId, convert);
    if (open === undefined) return result;
    return this.findRefused(tenantId, open, options).then((refused) => {
      if (refused !== undefined) throw refused.error();
      return result;
    });
  }
}
