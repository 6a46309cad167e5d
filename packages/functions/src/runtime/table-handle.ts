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
  type ExpectedTypes,
  hasRelations,
  type Query,
  rankedLike,
  type Row,
  rowOfFields,
  validateQuery,
} from '@kimberlite/kernel';
import { keyQuery, needsVersion } from '@kimberlite/wire';
import { reject } from '../define-functions.ts';
import { ofPage } from '../paginate.ts';
import type { Page } from '../table-types.ts';
import type { PreparedTable } from './prepared-table.ts';
import { type Session, unknownVersion } from './session.ts';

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
    const row = this.#session.step(() => this.#get(key, options?.select));
    this.#session.ids?.noteRow(row);
    return row;
  }

  query(given: object = {}): Page<Row> {
    const { tenantId } = this.#session.reader;
    const { name: table, mapping } = this.#table;
    const session = this.#session;
    session.ids?.noteSearch();
    try {
      return session.step(() =>
        this.#read(mapping.input(Object.assign({}, given, { tenantId, table })), Object(given)[ofPage]),
      );
    } catch (error) {
      if (!(ofPage in Object(given) && error instanceof KimberliteError && error.details['path'] === 'cursor'))
        throw error;
      session.problem = null;
      throw reject('PageOutdated');
    }
  }

  [performWrite](draft: Draft, options: Options): object {
    return this.#session.step(() => this.#write(draft, options));
  }

  #get(given: object, select: readonly string[] | undefined): Row | null {
    const session = this.#session;
    const table = this.#table;
    const { reader } = session;
    const { name, mapping } = table;
    const key = table.calls.key(given) ?? session.take(checkRow(copyInput(mapping.input({ key: given }).key), 'key'));
    session.ids?.noteGet(name, rowOfFields(key));
    const stored = reader.table?.(name);
    if (select !== undefined || stored === undefined) {
      const { rows } = this.#read(keyQuery(reader.tenantId, name, rowOfFields(key), select));
      if (rows.length > 1) throw new TypeError(`key: matches several rows of "${name}"; give the whole primary key`);
      return rows[0] ?? null;
    }
    session.countRead();
    const row = session.take(reader.get(name, key));
    if (table.matches(stored)) return row && table.withDates(row);
    this.#expect(mapping.queryTypes());
    return row && mapping.output(undefined, this.#checkLoose.bind(this))(row);
  }

  #read(given: object, until?: unknown): Page<Row> {
    const session = this.#session;
    const { name, mapping, withDates } = this.#table;
    let query: Query = copyInput(session.take(validateQuery(given)));
    if (query.search?.match === 'any') {
      if (session.recording !== null && !isInForce('wider-search', session.recording.version))
        throw new Error(needsVersion('search.match', features['wider-search']).message);
      if (typeof until === 'string') query = rankedLike(query, until);
    }
    if (query.at !== undefined) throw new TypeError('at: a function reads only the present; remove it');
    // A fork lacks some of what they show, such as the size of the history, so the log would never confirm the read.
    if (session.recording !== null && name.startsWith('$'))
      throw new TypeError(`a mutation cannot read the system table "${name}"; read it in a query`);
    if (query.select?.includes('$version') === true && session.hasWritten(name)) throw unknownVersion();
    session.countRead();
    const { rows: found, cursor } = session.take(session.reader.query(query));
    const isAsDefined = this.#isAsDefined(true);
    if (!isAsDefined) this.#expect(mapping.queryTypes(query));
    if (session.showsOwnVersion(found, query)) throw unknownVersion();
    const areWhole = (query.select ?? query.groupBy ?? query.aggregates ?? query.computed) === undefined;
    const rows = found.map(isAsDefined && areWhole ? withDates : mapping.output(query, this.#checkLoose.bind(this)));
    return cursor === undefined ? { rows } : { rows, cursor };
  }

  /** Whether a call can only meet columns that are as the definition says. A search can also reach those of related tables. */
  #isAsDefined(isSearch: boolean): boolean {
    const table = this.#table;
    if (table.layout === null) return true;
    const stored = this.#session.reader.table?.(table.name);
    return stored !== undefined && table.matches(stored) && !(isSearch && hasRelations(stored));
  }

  /** A read calls this afterwards, so that a live call which fails here runs again when the table is altered. */
  #expect(types: ExpectedTypes | undefined): void {
    const problem = types && this.#session.reader.typesProblem?.(types);
    if (problem !== undefined) throw new KimberliteError(rejection(problem));
  }

  #checkLoose({ tables, error }: LooseValue): void {
    if (tables().some((name) => this.#session.reader.isAltered?.(name))) throw error();
  }

  #write(draft: Draft, options: Options): object {
    const session = this.#session;
    const { mapping, calls } = this.#table;
    const others: Readonly<Record<string, unknown>> = moveOptions(draft, options, commandOptions);
    for (const name in others) {
      if (others[name] !== undefined)
        throw new TypeError(`${name}: is not an option of this write in a mutation; remove it`);
    }
    returnGeneratedKey(draft, mapping);
    const isAsDefined = this.#isAsDefined(draft.type === 'UpdateWhere' || draft.type === 'DeleteWhere');
    const prepared = isAsDefined ? calls.write(draft, session.reader.tenantId) : null;
    const result = prepared === null ? session.write(this.#commandOf(draft, isAsDefined)) : session.apply(prepared);
    if (result === undefined) return noResult;
    const convert = mapping.output(returnedShape(draft['returning']), this.#checkLoose.bind(this));
    if ('row' in result) return { row: convert(result.row) };
    return 'rows' in result ? { ...result, rows: result.rows.map(convert) } : result;
  }

  #commandOf(draft: Draft, isAsDefined: boolean): Draft {
    const { name, mapping } = this.#table;
    draft['table'] = name;
    const command = finishCommand(draft, mapping);
    if (!isAsDefined) this.#expect(mapping.writeTypes(command));
    return command;
  }
}
