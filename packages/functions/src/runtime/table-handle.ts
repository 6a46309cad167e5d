import {
  commandOptions,
  convertInput,
  type Draft,
  finishCommand,
  KimberliteError,
  moveOptions,
  performWrite,
  rejection,
  type RowMapping,
  returnedShape,
  TableWrites,
  type Untyped,
  untyped,
} from '@kimberlite/client/internal';
import { checkRow, type ExpectedTypes, type Query, type Row, validateQuery } from '@kimberlite/kernel';
import { keyQuery } from '@kimberlite/wire';
import type { Page } from '../table-types.ts';
import { type Session, unknownVersion } from './session.ts';

type Options = object | undefined;

/** The conversions of a table without a definition. */
export const untypedMapping: RowMapping = {
  input: (input) => convertInput(input, untyped),
  output: () => (row) => row,
  changes: () => (change) => change,
  queryTypes: () => undefined,
  writeTypes: () => undefined,
  isSettled: () => true,
  generatedKey: undefined,
};

const noResult = Object.freeze({});

/** What `tx.table` returns. `table-types.ts` has its public types. */
export class TableHandle extends TableWrites<Untyped<Row, Row>, 'handler'> {
  readonly #session: Session;
  readonly #name: string;
  readonly #mapping: RowMapping;

  constructor(session: Session, name: string, mapping: RowMapping) {
    super();
    this.#session = session;
    this.#name = name;
    this.#mapping = mapping;
  }

  get(given: object, { select }: { readonly select?: readonly string[] } = {}): Row | null {
    const session = this.#session;
    return session.step(() => {
      const key = session.take(checkRow(this.#mapping.input({ key: given }).key, 'key'));
      const { reader } = session;
      if (select !== undefined || !reader.isTable(this.#name)) {
        const { rows } = this.#read(keyQuery(reader.tenantId, this.#name, key, select));
        if (rows.length > 1)
          throw new TypeError(`key: matches several rows of "${this.#name}"; give the whole primary key`);
        return rows[0] ?? null;
      }
      session.countRead();
      const row = session.take(reader.get(this.#name, key));
      this.#expect(this.#mapping.queryTypes());
      return row && this.#mapping.output()(row);
    });
  }

  query(given: object = {}): Page<Row> {
    const { tenantId } = this.#session.reader;
    return this.#session.step(() => this.#read(this.#mapping.input({ ...given, tenantId, table: this.#name })));
  }

  #read(given: object): Page<Row> {
    const session = this.#session;
    const query: Query = structuredClone(session.take(validateQuery(given)));
    if (query.at !== undefined) throw new TypeError('at: a function reads only the present; remove it');
    // A fork lacks some of what they show, such as the size of the history, so the log would never confirm the read.
    if (session.recording !== null && this.#name.startsWith('$'))
      throw new TypeError(`a mutation cannot read the system table "${this.#name}"; read it in a query`);
    if (query.select?.includes('$version') === true && session.hasWritten(this.#name)) throw unknownVersion();
    session.countRead();
    const { rows: found, cursor } = session.take(session.reader.query(query));
    this.#expect(this.#mapping.queryTypes(query));
    if (session.showsOwnVersion(found, query)) throw unknownVersion();
    const rows = found.map(this.#mapping.output(query));
    return cursor === undefined ? { rows } : { rows, cursor };
  }

  /** A read calls this afterwards, so that a live call which fails here runs again when the table is altered. */
  #expect(types: ExpectedTypes | undefined): void {
    const problem = types && this.#session.reader.typesProblem(types);
    if (problem !== undefined) throw new KimberliteError(rejection(problem));
  }

  [performWrite](draft: Draft, options: Options): object {
    return this.#session.step(() => {
      draft['table'] = this.#name;
      const others: Readonly<Record<string, unknown>> = moveOptions(draft, options, commandOptions);
      for (const name in others) {
        if (others[name] !== undefined)
          throw new TypeError(`${name}: is not an option of this write in a mutation; remove it`);
      }
      const command = finishCommand(draft, this.#mapping);
      this.#expect(this.#mapping.writeTypes(command));
      const result = this.#session.write(command);
      if (result === undefined) return noResult;
      const convert = this.#mapping.output(returnedShape(command['returning']));
      if ('row' in result) return { row: convert(result.row) };
      return 'rows' in result ? { ...result, rows: result.rows.map(convert) } : result;
    });
  }
}
