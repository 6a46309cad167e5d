import { features, isInForce } from '@kimberlite/base';
import {
  commandOptions,
  copyInput,
  type Draft,
  finishCommand,
  KimberliteError,
  type LooseValue,
  moveOptions,
  performWrite,
  rejection,
  returnedShape,
  returnGeneratedKey,
  TableWrites,
  type Untyped,
} from '@kimberlite/client/internal';
import {
  checkRow,
  type CommandResult,
  type ExpectedTypes,
  hasRelations,
  PackedFields,
  type Query,
  type QueryAnswer,
  rankedLike,
  type Row,
  type RowMethod,
  rowOfFields,
  type TableState,
  validateQuery,
} from '@kimberlite/kernel';
import { keyQuery, needsVersion } from '@kimberlite/wire';
import { reject } from '../../define-functions.ts';
import { ofPage } from '../../paginate.ts';
import type { Page } from '../../table-types.ts';
import { refuseBigints, withoutMicroseconds } from './exact-values.ts';
import { sameNames } from './module-tables.ts';
import type { PreparedTable } from './prepared-table.ts';
import { RenamedCall } from './renamed-call.ts';
import { convertDates, resultDates } from './result-dates.ts';
import { type Session, unknownVersion } from './session.ts';
import { unknownColumns, withKeptColumns } from './unknown-columns.ts';

type Options = object | undefined;

const noResult = Object.freeze({});

/** What `tx.table` returns. `table-types.ts` has its public types. */
export class TableHandle extends TableWrites<Untyped<Row, Row>, 'handler'> {
  readonly #session: Session;
  readonly #table: PreparedTable;

  constructor(session: Session, table: PreparedTable) {
    super();
    this.#session = session;
    this.#table = table;
  }

  get(key: object, options?: { readonly select?: readonly string[] }): Row | null {
    const session = this.#session;
    const enteredMs = session.enter();
    try {
      const row = this.#get(key, options?.select);
      if (row !== null) this.#checkInts(row);
      session.ids?.noteRow(row);
      return row;
    } catch (error) {
      session.problem ??= { error };
      throw error;
    } finally {
      session.leave(enteredMs);
    }
  }

  query(given: object = {}): Page<Row> {
    const { tenantId } = this.#session.reader;
    const { queries } = this.#table;
    const session = this.#session;
    session.ids?.noteSearch();
    try {
      return session.step(() => this.#read(session.take(queries.check(given, tenantId)), given));
    } catch (error) {
      if (!(ofPage in Object(given) && error instanceof KimberliteError && error.details['path'] === 'cursor'))
        throw error;
      session.problem = null;
      throw reject('PageOutdated');
    }
  }

  [performWrite](draft: Draft, options: Options): object {
    const session = this.#session;
    const enteredMs = session.enter();
    try {
      return (options === undefined ? this.#writeDirectly(draft) : null) ?? this.#write(draft, options);
    } catch (error) {
      session.problem ??= { error };
      throw error;
    } finally {
      session.leave(enteredMs);
    }
  }

  #get(given: object, select: readonly string[] | undefined): Row | null {
    const session = this.#session;
    const table = this.#table;
    const { reader } = session;
    const { name, mapping } = table;
    const key = table.calls.key(given) ?? session.take(checkRow(copyInput(mapping.input({ key: given }).key), 'key'));
    session.ids?.noteGet(name, rowOfFields(key));
    const stored = reader.at === undefined ? reader.table?.(name) : undefined;
    if (select !== undefined || stored === undefined) {
      const selected = stored && key instanceof PackedFields ? this.#select(stored, key, select) : undefined;
      if (selected !== undefined) return selected;
      const query = session.take(validateQuery(keyQuery(reader.tenantId, name, rowOfFields(key), select)));
      const { rows } = this.#read(copyInput(query));
      if (rows.length > 1) throw new TypeError(`key: matches several rows of "${name}"; give the whole primary key`);
      return rows[0] ?? null;
    }
    session.countRead();
    const shown = table.plainReader(stored, session);
    if (shown !== null) return session.take(reader.get(name, key, shown));
    const renamed = this.#renamed(false);
    const row = session.take(reader.get(name, renamed?.fields(rowOfFields(key)) ?? key));
    this.#expect(mapping.queryTypes(), renamed);
    return row && mapping.output(undefined, this.#checkLoose.bind(this))(renamed?.shown(row) ?? row);
  }

  /** Reads the selected columns of one row directly by its key. Returns undefined if the read needs a full query. */
  #select(stored: TableState, key: PackedFields, select: unknown): Row | null | undefined {
    const session = this.#session;
    const { reader } = session;
    const shown = this.#table.plainReader(stored, session)?.select(select);
    // Look the table up again, because a getter in the `select` list may have written to it.
    const table = shown && reader.table?.(this.#table.name);
    const row = table ? reader.select?.(table, key, shown) : undefined;
    if (row !== undefined) session.countRead();
    return row;
  }

  #read(valid: Query, given?: object): Page<Row> {
    const session = this.#session;
    const { name } = this.#table;
    let query = valid;
    if (query.search?.match === 'any') {
      if (session.recording !== null && !isInForce('wider-search', session.recording.version))
        throw new Error(needsVersion('search.match', features['wider-search']).message);
      const until: unknown = Object(given)[ofPage];
      if (typeof until === 'string') query = rankedLike(query, until);
    }
    if (query.at !== undefined) throw new TypeError('at: a function reads only the present; remove it');
    // Refuse system tables in a mutation. It runs on a speculative copy of the state that lacks some of their data,
    // such as the size of the history, so its reads would always conflict when it is applied.
    if (session.recording !== null && name.startsWith('$'))
      throw new TypeError(`a mutation cannot read the system table "${name}"; read it in a query`);
    if (query.select?.includes('$version') === true && session.hasWritten(name)) throw unknownVersion();
    session.countRead();
    const renamed = this.#renamed(true);
    const { rows: found, cursor } =
      renamed === null ? session.take(session.reader.query(query)) : this.#readRenamed(query, renamed);
    const rows = this.#shownRows(found, query, renamed);
    if (session.tables.hasExactValues) for (const row of rows) this.#checkInts(row, query);
    return cursor === undefined ? { rows } : { rows, cursor };
  }

  #shownRows(rows: readonly Row[], query: Query, renamed: RenamedCall | null): readonly Row[] {
    const session = this.#session;
    const table = this.#table;
    const { mapping, layout } = table;
    const { state } = session.reader;
    const stored = layout === null || renamed !== null ? undefined : session.reader.table?.(table.name);
    const dates = state && stored ? resultDates(state, table, stored, query) : null;
    if (dates === null && (renamed !== null || !this.#isAsDefined(true)))
      this.#expect(mapping.queryTypes(query), renamed);
    if (session.showsOwnVersion(rows, query)) throw unknownVersion();
    if (dates !== null) convertDates(rows, dates);
    return dates !== null || layout === null ? rows : rows.map(mapping.output(query, this.#checkLoose.bind(this)));
  }

  #readRenamed(written: Query, renamed: RenamedCall): Pick<QueryAnswer, 'rows' | 'cursor'> {
    const session = this.#session;
    const rewritten = renamed.call(written);
    if (!renamed.hasFormerNames) return session.take(session.reader.query(written));
    const stored = session.take(validateQuery(rewritten));
    const after = written.cursor && { cursor: renamed.cursor(written.cursor, written, stored, 'in') };
    const { rows, cursor } = session.take(session.reader.query({ ...stored, ...after }));
    const next = cursor && { cursor: renamed.cursor(cursor, written, stored, 'out') };
    return { rows: rows.map((row) => renamed.shown(row)), ...next };
  }

  /**
   * The rewriter for a call that may use a column's former name, or else null. A search can also use the former names
   * in related tables.
   */
  #renamed(isSearch: boolean): RenamedCall | null {
    const { reader, tables } = this.#session;
    const { state } = reader;
    const stored = reader.table?.(this.#table.name);
    if (state === undefined || stored === undefined) return null;
    const definition = this.#table.layout?.definition;
    const mayJoin = isSearch && hasRelations(stored);
    const isRenamed = mayJoin
      ? tables.lacksRenames(state, reader.tenantId)
      : tables.namesOf(state, stored, definition) !== sameNames;
    return isRenamed ? new RenamedCall(tables, state, stored, definition) : null;
  }

  /**
   * Whether every column that the call can reach matches the table's definition, so that no type check is needed. False
   * for a search on a table with relations, which can reach other tables.
   */
  #isAsDefined(isSearch: boolean): boolean {
    const table = this.#table;
    if (table.layout === null) return true;
    const stored = this.#session.reader.table?.(table.name);
    return stored !== undefined && table.matches(stored) && !(isSearch && hasRelations(stored));
  }

  /**
   * Throws if the columns lack the expected types. A read checks this only after reading, so that a live call which
   * fails here runs again when the table is altered.
   */
  #expect(types: ExpectedTypes | undefined, renamed: RenamedCall | null = null): void {
    if (types === undefined) return;
    const { reader, tables } = this.#session;
    const expected = tables.hasExactValues ? withoutMicroseconds(types) : types;
    const problem = reader.typesProblem?.(renamed?.types(expected) ?? expected);
    if (problem !== undefined) throw new KimberliteError(rejection(problem));
  }

  #checkLoose({ tables, error }: LooseValue): void {
    const session = this.#session;
    if (session.tables.hasExactValues || tables().some((name) => session.reader.isAltered?.(name))) throw error();
  }

  #checkInts(row: Row, query?: Query): Row {
    const { layout } = this.#table;
    if (this.#session.tables.hasExactValues && layout !== null) refuseBigints(row, layout, query);
    return row;
  }

  /** Writes one row without building a command. Null means that nothing has happened, and the call needs `#write`. */
  #writeDirectly(draft: Draft): object | null {
    const { methods } = this.#table;
    if (methods === null) return null;
    const { type } = draft;
    if (type === 'Insert') return this.#writeRow(methods.insert, draft['row'], undefined);
    if (type === 'Update') return this.#writeRow(methods.update, draft['key'], draft['set']);
    if (type === 'Delete') return this.#writeRow(methods.delete, draft['key'], undefined);
    if (type === 'Increment' && 'add' in draft) return this.#writeRow(methods.increment, draft['key'], draft['add']);
    const replacesRow = type === 'Upsert' && unknownColumns(this.#session, this.#table) === null;
    return replacesRow ? this.#writeRow(methods.upsert, draft['row'], undefined) : null;
  }

  #writeRow(method: RowMethod, rowOrKey: unknown, givenChanges: unknown): object | null {
    const session = this.#session;
    const table = this.#table;
    const fields = method.fields.pack(rowOrKey);
    const changes = fields && method.changes?.pack(givenChanges);
    if (fields === null || changes === null) return null;
    // Look the table up only after packing the arguments, because a getter in them may have written to it.
    const stored = session.recording?.table(table.name);
    if (stored === undefined || table.plainReader(stored, session) === null) return null;
    const result = session.take(session.writable().writeRow(stored, method.form, fields, changes), true);
    return result === undefined ? noResult : this.#shownResult(result, method.form.returning);
  }

  #write(draft: Draft, options: Options): object {
    const { mapping } = this.#table;
    const others: Readonly<Record<string, unknown>> = moveOptions(draft, options, commandOptions);
    for (const name in others) {
      if (others[name] !== undefined)
        throw new TypeError(`${name}: is not an option of this write in a mutation; remove it`);
    }
    returnGeneratedKey(draft, mapping);
    const result = this.#apply(draft);
    return result === undefined ? noResult : this.#shownResult(result, draft['returning']);
  }

  #shownResult(result: CommandResult, returning: unknown): object {
    const stored = this.#session.reader.table?.(this.#table.name);
    const isPlain = stored !== undefined && this.#table.plainReader(stored, this.#session) !== null;
    if (isPlain && 'row' in result && !('$expiresAt' in result.row))
      return { row: this.#checkInts(this.#table.withDatesIn(result.row)) };
    const convert = this.#table.mapping.output(returnedShape(returning), this.#checkLoose.bind(this));
    if ('row' in result) return { row: this.#checkInts(convert(result.row)) };
    return 'rows' in result ? { ...result, rows: result.rows.map((row) => this.#checkInts(convert(row))) } : result;
  }

  #apply(draft: Draft): CommandResult | undefined {
    const session = this.#session;
    const isSearch = draft.type === 'UpdateWhere' || draft.type === 'DeleteWhere';
    const renamed = this.#renamed(isSearch);
    const kept = draft.type === 'Upsert' && draft['merge'] !== true ? unknownColumns(session, this.#table) : null;
    if (renamed !== null || kept !== null) return this.#applyOutdated(draft, renamed, kept);
    const isAsDefined = this.#isAsDefined(isSearch);
    const prepared = isAsDefined ? this.#table.calls.write(draft, session.reader.tenantId) : null;
    return prepared === null ? session.write(this.#commandOf(draft, isAsDefined)) : session.apply(prepared);
  }

  /**
   * Applies a write from a module that predates a change of the table. It translates renamed columns, and preserves the
   * `kept` columns that the module does not know.
   */
  #applyOutdated(draft: Draft, renamed: RenamedCall | null, kept: readonly string[] | null): CommandResult | undefined {
    const session = this.#session;
    const command = this.#commandOf(draft, true);
    const written = session.check(command);
    const stored = renamed?.call(written) ?? written;
    this.#expect(this.#table.mapping.writeTypes(command), renamed);
    const result = session.write(
      kept !== null && stored.type === 'Upsert' ? withKeptColumns(session, stored, kept) : stored,
    );
    if (result === undefined || renamed === null) return result;
    if ('row' in result) return { ...result, row: renamed.shown(result.row) };
    return 'rows' in result ? { ...result, rows: result.rows.map((row) => renamed.shown(row)) } : result;
  }

  #commandOf(draft: Draft, isAsDefined: boolean): Draft {
    const { name, mapping } = this.#table;
    draft['table'] = name;
    const command = finishCommand(draft, mapping);
    if (!isAsDefined) this.#expect(mapping.writeTypes(command));
    return command;
  }
}
