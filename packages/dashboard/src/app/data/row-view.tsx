import type { Row, RowChange, Where } from '@kimberlite/client';
import type { ChangeWithTypes } from '@kimberlite/client/internal';
import type { VNode } from 'preact';
import { plural } from '../format.ts';
import { linkTo } from '../route.ts';
import { Card } from '../widgets.tsx';
import { Loaded, StaleNote, useLoad } from './loading.tsx';
import { type RowHistory, readHistory } from './row-history.ts';
import type { TableSchema } from './schema.ts';
import type { TablePlace } from './table-view.tsx';
import { FullValue } from './value-view.tsx';
import { type Column, textOf } from './values.ts';

interface Props {
  readonly place: TablePlace;
  readonly schema: TableSchema;
  readonly where: Where;
}

const systemColumns: readonly Column[] = [
  { name: '$version', type: 'int' },
  { name: '$expiresAt', type: 'timestamp' },
];

const verbs: Readonly<Record<RowChange['change'], string>> = {
  insert: 'Inserted',
  update: 'Updated',
  delete: 'Deleted',
  expire: 'Expired',
  drop: 'Table dropped',
};

/** Shows the columns that an update changed, or the whole row that was inserted or removed. */
function Difference({ change }: { readonly change: ChangeWithTypes }): VNode {
  const { before, after, types } = change;
  const show = (row: Row | null, name: string): VNode => <FullValue value={row?.[name]} type={types[name] ?? ''} />;
  const differs = (name: string): boolean =>
    before === null || after === null || textOf(before[name] ?? null, 'json') !== textOf(after[name] ?? null, 'json');
  const names = Object.keys({ ...before, ...after }).filter(differs);
  if (names.length === 0 && change.change === 'update') return <p class="quiet">No column changed.</p>;
  return (
    <dl class="record">
      {names.map((name) => (
        <div>
          <dt>{name}</dt>
          <dd>
            {before && after ? (
              <>
                <del>{show(before, name)}</del> → <ins>{show(after, name)}</ins>
              </>
            ) : (
              show(before ?? after, name)
            )}
          </dd>
        </div>
      ))}
    </dl>
  );
}

/** A note that explains why the listed changes do not go back to the row's insertion. Null if no note is needed. */
function historyEnd({ changes, omitted, from }: RowHistory, exists: boolean): string | null {
  if (omitted > 0) return `Not shown: ${plural(omitted, 'older change')}.`;
  if (changes.at(-1)?.change === 'insert') return null;
  if (from === 0 && !exists) return changes.length === 0 ? 'No row has had this key.' : null;
  const lost = changes.length > 0 ? 'Earlier changes' : exists ? 'The changes to this row' : 'Any changes to this key';
  const start = from === 0 ? '' : ` The history starts after position ${from}.`;
  return `${lost} are no longer retained.${start} SetRetention sets how much history a tenant keeps.`;
}

function History(props: Props & { readonly through: number; readonly exists: boolean }): VNode {
  const { place, where, through, exists } = props;
  const { tenantId, table } = place;
  const history = useLoad(
    (reader, signal) => readHistory(reader, { tenantId, table, where }, through, signal),
    [through],
  );
  return (
    <Card title="History" aside="Newest first; a position opens the table as it was then">
      <Loaded from={history}>
        {(loaded) => (
          <>
            <ol id="history">
              {loaded.changes.map((change) => (
                <li>
                  <p>
                    <b>{verbs[change.change]}</b> <span class="quiet">{textOf(change.timestamp, 'timestamp')}</span>{' '}
                    <a href={linkTo({ tenantId, table, at: change.position })}>position {change.position}</a>
                  </p>
                  <Difference change={change} />
                </li>
              ))}
            </ol>
            <p class="quiet">{historyEnd(loaded, exists)}</p>
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function RowView(props: Props): VNode {
  const { place, schema, where } = props;
  const { tenantId, table, at } = place;
  // Select each column by name, because a primary of an earlier release does not accept `*`.
  const columns = [...schema.columns, ...systemColumns];
  const select = columns.map(({ name }) => name);
  const found = useLoad((reader, signal) =>
    reader.query({ tenantId, table, where, select, ...(at !== undefined && { at }) }, signal),
  );
  const refresh = (
    <button type="button" onClick={found.reload}>
      Refresh
    </button>
  );
  return (
    <Loaded from={found}>
      {(result) => {
        const [row] = result.rows;
        return (
          <div class="pair">
            <Card title="Row" aside={refresh}>
              <StaleNote result={result} />
              {row === undefined ? (
                <p>No row has this key.</p>
              ) : (
                <dl id="row" class="record">
                  {columns.map(({ name, type }) => (
                    <div>
                      <dt>
                        {name} <small>{type}</small>
                      </dt>
                      <dd>
                        <FullValue value={row[name]} type={type} />
                      </dd>
                    </div>
                  ))}
                </dl>
              )}
            </Card>
            <History {...props} through={at ?? result.position} exists={row !== undefined} />
          </div>
        );
      }}
    </Loaded>
  );
}
