import {
  type ExportedSchema,
  type LogEntry,
  logTable,
  type RecordedRename,
  recordedRenames,
  storedNames,
  type TableDefinition,
} from '@kimberlite/client/internal';
import {
  afterPrefix,
  type Column,
  type Digest,
  keyPart,
  namedKey,
  type ReadState,
  showRow,
  type TableState,
} from '@kimberlite/kernel';
import { editionHas } from '../../editions.ts';
import { exportedSchemaOf } from './exported-schema.ts';

// The sandbox can terminate a handler in the middle of any method, so the caches here take only finished entries. Their
// keys are lists of columns, because a stored table gets a new list whenever it is altered.

/** The names that differ between a module and a stored table. */
export interface ColumnNames {
  readonly toStored: ReadonlyMap<string, string>;
  /**
   * Maps a stored column name to the name that the module uses. Null hides a column that the module does not know, such
   * as a new one that reuses a renamed column's old name.
   */
  readonly toShown: ReadonlyMap<string, string | null>;
}

export const sameNames: ColumnNames = { toStored: new Map(), toShown: new Map() };

/** A table in which a newer release has renamed a column, which this module still knows by its old name. */
interface RenamedTable {
  readonly renames: readonly RecordedRename[];
  readonly names: WeakMap<readonly Column[], WeakMap<TableDefinition, ColumnNames>>;
}

type RenamedTables = ReadonlyMap<string, RenamedTable>;

const noTables: RenamedTables = new Map();

const isSame = (x: Digest, y: Digest): boolean => x.a === y.a && x.b === y.b && x.c === y.c && x.d === y.d;

/**
 * Lists the tables that have entries in the migration log. It stops early if the keys have another form, as when the
 * application has its own table with the log's name.
 */
function* loggedTables(log: TableState): Generator<string> {
  for (let at = log.rows.ascend(); at.key !== undefined;) {
    const table = String(showRow(log.columns, at.value)['table']);
    const prefix = keyPart('text', false, table);
    if (!at.key.startsWith(prefix)) return;
    yield table;
    at = log.rows.ascend(afterPrefix(prefix));
  }
}

/**
 * Reads a table's renames from the migration log. The log also has a row for each version of each table, so only the
 * range of steps is read.
 */
function renamesOf(log: TableState, table: string): readonly RecordedRename[] {
  const prefix = keyPart('text', false, table) + keyPart('text', false, 'step');
  const entries: LogEntry[] = [];
  for (const at = log.rows.ascend(prefix, afterPrefix(prefix)); at.key?.startsWith(prefix); at.next())
    entries.push(showRow(log.columns, at.value) as unknown as LogEntry);
  return recordedRenames(entries, table);
}

let modules = 0;

/** How a loaded module sees tables that a newer one may have migrated. */
export class ModuleTables {
  /** Lets a cache name the module without keeping it alive. */
  readonly id = ++modules;
  /** Whether an upsert keeps the columns that its definition lacks. */
  readonly keepsUnknownColumns: boolean;
  /** Whether a typed table refuses every value that its definition's TypeScript type excludes. */
  readonly hasExactValues: boolean;
  /**
   * How conditions treat null in tables that a handler opens by name, without a definition: as in SQL, or as the lowest
   * value.
   */
  readonly nulls: 'sql' | 'lowest';
  /** The exported definitions, which also stand for tables that a handler uses by name. */
  readonly definitions: ReadonlyMap<string, TableDefinition>;
  private readonly schema: ExportedSchema;
  /**
   * The column lists of tables whose renames this module all knows. An entry never goes stale, because a rename is
   * recorded before it alters its table, which then gets a new list.
   */
  private readonly current = new WeakSet<readonly Column[]>();
  private readonly byLog = new WeakMap<
    readonly Column[],
    { readonly digest: Digest; readonly tables: RenamedTables }
  >();

  constructor(functions: object) {
    this.keepsUnknownColumns = editionHas(functions, 'upsert-keeps-columns');
    this.hasExactValues = editionHas(functions, 'exact-values');
    this.nulls = editionHas(functions, 'sql-nulls') ? 'sql' : 'lowest';
    this.schema = exportedSchemaOf(functions);
    this.definitions = new Map(this.schema.tables.map((table) => [table.name, table]));
  }

  /** Whether any table of the tenant has had a rename that the module lacks. */
  lacksRenames(state: ReadState, tenantId: number): boolean {
    return this.renamedTables(state, tenantId).size > 0;
  }

  /** Whether the module knows these columns by their stored names, and always will. */
  isCurrent(state: ReadState, table: TableState, given: TableDefinition | undefined): boolean {
    return this.namesOf(state, table, given) === sameNames && this.current.has(table.columns);
  }

  namesOf(state: ReadState, table: TableState, given: TableDefinition | undefined): ColumnNames {
    if (this.current.has(table.columns)) return sameNames;
    const definition = given ?? this.definitions.get(table.name);
    const renamed = this.renamedTables(state, table.tenantId).get(table.name);
    // Cache the result only if the table has every defined column. An import can bring a renamed table before the
    // migration log's record of the rename.
    if (renamed === undefined && Object.keys(definition?.columns ?? {}).every((name) => table.places.has(name)))
      this.current.add(table.columns);
    if (renamed === undefined || definition === undefined) return sameNames;
    let known = renamed.names.get(table.columns);
    if (known === undefined) renamed.names.set(table.columns, (known = new WeakMap()));
    let names = known.get(definition);
    if (names === undefined) known.set(definition, (names = this.compare(table, definition, renamed.renames)));
    return names;
  }

  private compare(table: TableState, definition: TableDefinition, renames: readonly RecordedRename[]): ColumnNames {
    const columns = new Map(table.columns.map((column) => [column.name, column]));
    const toStored = storedNames(renames, columns, definition, this.schema);
    if (toStored.size === 0) return sameNames;
    const known = { ...this.definitions.get(table.name)?.columns, ...definition.columns };
    return {
      toStored,
      toShown: new Map([...toStored].map(([name, stored]) => [stored, Object.hasOwn(known, name) ? name : null])),
    };
  }

  private renamedTables(state: ReadState, tenantId: number): RenamedTables {
    const log = state.tables.get(namedKey(tenantId, logTable));
    if (log === undefined) return noTables;
    const known = this.byLog.get(log.columns);
    if (known !== undefined && isSame(known.digest, log.digest)) return known.tables;
    const tables = new Map<string, RenamedTable>();
    for (const table of loggedTables(log)) {
      const renames = renamesOf(log, table);
      if (renames.some(({ step }) => !this.schema.steps.includes(step)))
        tables.set(table, { renames, names: new WeakMap() });
    }
    this.byLog.set(log.columns, { digest: log.digest.copy(), tables });
    return tables;
  }
}
