import type { ColumnType, Query } from '@kimberlite/language';
import { isRecord } from '@kimberlite/language/values';
import { computedTypes, splitAggregates, withCountsComputed } from '@kimberlite/language/queries';
import type { Conditions } from '../calls/convert-input.ts';
import type { ResultShape, StoredTypes } from '../calls/row-mapping.ts';
import { isNullable, typeOf } from './columns.ts';
import { type Compatible, compatibleTypes } from './compatible-types.ts';
import { relationOf } from './define-schema.ts';
import type { TableDefinition } from './define-table.ts';
import { timeConditions } from './time-conditions.ts';

const layouts = new WeakMap<TableDefinition, TableLayout>();

export function layoutOf(definition: TableDefinition): TableLayout {
  let layout = layouts.get(definition);
  if (layout === undefined) layouts.set(definition, (layout = new TableLayout(definition)));
  return layout;
}

/** Finds the type of each name in a query on a defined table. The query may not have been validated yet. */
export class TableLayout {
  readonly definition: TableDefinition;
  /** The names of the defined columns. */
  readonly names: readonly string[];
  /** The columns that are not nullable. */
  readonly required: ReadonlySet<string>;
  /** The types of the columns, and of `$expiresAt`. */
  readonly types = new Map([['$expiresAt', 'timestamp']]);
  /** For each defined column, its type and the sets of stored types that are compatible with it. */
  readonly columns = new Map<string, { readonly type: string; readonly sets: Compatible }>();
  readonly conditions: Conditions;

  /** `computed` has the types of a query's computed columns. */
  constructor(definition: TableDefinition, computed: Iterable<readonly [string, string]> = []) {
    for (const [name, type] of computed) this.types.set(name, type);
    this.definition = definition;
    this.names = Object.keys(definition.columns);
    this.required = new Set(this.names.filter((name) => !isNullable(definition.columns[name])));
    for (const [name, column] of Object.entries(definition.columns)) {
      const type = typeOf(column);
      const sets = compatibleTypes.get(type);
      this.types.set(name, type);
      if (sets !== undefined) this.columns.set(name, { type, sets });
    }
    const own = timeConditions((name) => this.typeAt(name));
    this.conditions = {
      ...own,
      related: (path) => this.related(path)?.conditions ?? own.related(path),
      computing: (query) => this.computing(query).conditions,
      grouped: (query) => {
        const types = this.groupTypes(query);
        return timeConditions((name) => types.get(name));
      },
    };
  }

  /** The layout with a query's computed columns and counts. */
  computing(query: ResultShape): TableLayout {
    const types = computedTypes(withCountsComputed(query).computed, (term) =>
      term instanceof Date ? 'timestamp' : (this.typeAt(term) ?? (/[.[]/.test(String(term)) ? 'json' : undefined)),
    );
    return new TableLayout(this.definition, types);
  }

  /** The table that a relation, or a path to one, leads to. */
  related(path: string): TableLayout | undefined {
    let { definition } = this;
    for (const name of path.split('.')) {
      const relation = relationOf(definition, name);
      if (relation === undefined) return undefined;
      definition = relation.table;
    }
    return layoutOf(definition);
  }

  /** The type of a column, or of the one at the end of a path through references. */
  typeAt(path: unknown): string | undefined {
    if (typeof path !== 'string') return undefined;
    const own = this.types.get(path);
    const dot = own === undefined ? path.indexOf('.') : -1;
    return dot < 0 ? own : this.related(path.slice(0, dot))?.typeAt(path.slice(dot + 1));
  }

  /**
   * Finds a column that is a timestamp in the definition but not in the stored table, or the reverse. The values alone
   * would not reveal the mismatch.
   */
  confusedColumn(stored: StoredTypes, counts?: (name: string, type: ColumnType) => boolean): string | undefined {
    return this.names.find(
      (name) =>
        Object.hasOwn(stored, name) &&
        (stored[name] === 'timestamp') !== (this.types.get(name) === 'timestamp') &&
        counts?.(name, stored[name] as ColumnType) !== false,
    );
  }

  /** The types of a grouped result's columns. A sum or a mean that is a float has the type `rounded`. */
  groupTypes({ groupBy, aggregates }: ResultShape): ReadonlyMap<string, string | undefined> {
    const types = new Map<string, string | undefined>();
    for (const group of Array.isArray(groupBy) ? (groupBy as unknown[]) : []) {
      if (isRecord(group)) types.set(String(group['as'] ?? group['column']), 'timestamp');
      else types.set(String(group), this.typeAt(group));
    }
    const { folded, computed } = splitAggregates((aggregates ?? {}) as Query['aggregates']);
    for (const [name, aggregate] of Object.entries(folded)) {
      const [kind = '', column] = (isRecord(aggregate) ? Object.entries(aggregate)[0] : undefined) ?? ['count'];
      const type = kind.startsWith('count') ? 'int' : this.typeAt(column);
      const isRounded = type === 'float' ? kind === 'avg' || kind === 'sum' : type === 'int' && kind === 'avg';
      types.set(name, isRounded ? 'rounded' : type);
    }
    if (computed === undefined) return types;
    const typeOfTerm = (term: unknown): string | undefined =>
      term instanceof Date ? 'timestamp' : types.get(String(term))?.replace('rounded', 'float');
    return new Map([...types, ...computedTypes(computed, typeOfTerm)]);
  }
}
