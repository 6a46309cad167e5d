import { answerTypes, ask, hasHistory, type QueryDocument, type Reader } from '@kimberlite/tooling';
import { byteOrderMark, csvHeader, csvRows } from './csv-output.ts';
import type { Output } from './sink.ts';
import { snapshotPage } from './snapshot.ts';

type Query = Readonly<Record<string, unknown>>;

const snapshotFix = 'The output is incomplete. Repeat the query while the tenant writes less, or narrow it.';

/** Yields every page of a query from one snapshot, or a single page if the query sets its own limit or cursor. */
async function* pagesOf(reader: Reader, query: Query, first: QueryDocument): AsyncGenerator<QueryDocument> {
  if (first.cursor === undefined || query['limit'] !== undefined || query['cursor'] !== undefined) return yield first;
  const pins =
    query['at'] === undefined && (await hasHistory(reader, Number(query['tenantId']), String(query['table'])));
  const read = (paged: Query): Promise<QueryDocument> =>
    pins ? snapshotPage(reader, paged, first.position, snapshotFix) : ask(reader, paged);
  // When reading from a snapshot, read the first page again with `at`. A node of the first release accepts a cursor
  // only with the `at` of the query that produced it.
  let page = pins ? await read(query) : first;
  yield page;
  while (page.cursor !== undefined) {
    page = await read({ ...query, cursor: page.cursor });
    yield page;
  }
}

/** Writes the answer to a query as CSV. Returns the number of rows and the last page. */
export async function writeQueryCsv(
  output: Output,
  reader: Reader,
  query: Query,
  withMark: boolean,
): Promise<{ readonly count: number; readonly last: QueryDocument }> {
  let last = await ask(reader, query);
  const types = await answerTypes(reader, query);
  const names = last.rows[0] === undefined ? [...types.keys()] : Object.keys(last.rows[0]);
  output.write((withMark ? byteOrderMark : '') + csvHeader(names));
  let count = 0;
  for await (const page of pagesOf(reader, query, last)) {
    output.write(csvRows(page.rows, names, types));
    count += page.rows.length;
    last = page;
    await output.drained();
    if (output.isClosed()) break;
  }
  return { count, last };
}
