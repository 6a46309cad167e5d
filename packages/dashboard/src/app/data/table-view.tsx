import { escapeControls } from '@kimberlite/base';
import type { Row } from '@kimberlite/client';
import type { VNode } from 'preact';
import { formatBytes, formatCount, plural } from '../format.ts';
import { linkTo } from '../route.ts';
import { Card, Table } from '../widgets.tsx';
import { names } from './catalogue.tsx';
import { Constraints } from './constraints-view.tsx';
import { KeyForm } from './key-form.tsx';
import { Paged } from './loading.tsx';
import type { ProjectionSchema, TableSchema } from './schema.ts';
import { BriefValue, FullValue } from './value-view.tsx';
import { type Column, textOf } from './values.ts';

export interface TablePlace {
  readonly tenantId: number;
  readonly table: string;
  readonly at: number | undefined;
}

interface RowsProps {
  readonly place: TablePlace;
  readonly columns: readonly Column[];
  /** The primary key's columns, from which each row's link is built. Empty if the rows have no page of their own. */
  readonly keyColumns: readonly Column[];
}

function Rows({ place, columns, keyColumns }: RowsProps): VNode {
  const { tenantId, table, at } = place;
  const ordered = [...keyColumns, ...columns.filter((column) => !keyColumns.includes(column))];
  const heads = ordered.map(({ name, type }) => (
    <span class="brief" title={name}>
      {name} <small>{type}</small>
    </span>
  ));
  const linkOf = (row: Row): string =>
    linkTo({ ...place, key: keyColumns.map(({ name, type }) => textOf(row[name] ?? null, type)) });
  const cell = (row: Row, { name, type }: Column, index: number): VNode => {
    const value = <BriefValue value={row[name]} type={type} />;
    if (index > 0) return <td>{value}</td>;
    return <th scope="row">{keyColumns.length > 0 ? <a href={linkOf(row)}>{value}</a> : value}</th>;
  };
  return (
    <Paged query={{ tenantId, table, ...(at !== undefined && { at }) }} empty="There are no rows.">
      {(rows) => (
        <Table label="Rows" class="rows" columns={heads}>
          {rows.map((row) => (
            <tr>{ordered.map((column, index) => cell(row, column, index))}</tr>
          ))}
        </Table>
      )}
    </Paged>
  );
}

const Columns = ({ schema: { columns, key } }: { readonly schema: TableSchema }): VNode => (
  <Card title="Schema" aside={`Primary key: ${key.map(({ name }) => name).join(', ')}`}>
    <Table label="Schema" columns={['Column', 'Type', 'Value if omitted']}>
      {columns.map(({ name, type, isNullable, note, values }) => (
        <tr>
          <th scope="row" class="wraps">
            {name}
          </th>
          <td class={values && 'wraps'}>
            {isNullable ? `${type}, nullable` : type}
            {values && (
              <>
                , one of <FullValue value={values.map((value) => JSON.stringify(value)).join(', ')} type="text" />
              </>
            )}
          </td>
          <td>{note !== '' && <BriefValue value={note} type="text" />}</td>
        </tr>
      ))}
    </Table>
  </Card>
);

const Indexes = ({ indexes }: { readonly indexes: readonly Row[] }): VNode => (
  <Card title="Indexes">
    {indexes.length === 0 ? (
      <p class="quiet">This table has no indexes.</p>
    ) : (
      <Table label="Indexes" columns={['Index', 'Columns', 'Entries', 'State']}>
        {indexes.map((index) => (
          <tr>
            <th scope="row" class="wraps">
              {String(index['index'])} {index['unique'] === true && <span class="quiet">unique</span>}{' '}
              {index['ignoreCase'] === true && <span class="quiet">ignores case</span>}
              {index['search'] === true && <span class="quiet">text search</span>}
            </th>
            <td class="wraps">{names(index['columns'])}</td>
            <td>{formatCount(Number(index['entries']))}</td>
            <td class="wraps">{escapeControls([index['state'], index['problem']].filter(Boolean).join(': '))}</td>
          </tr>
        ))}
      </Table>
    )}
  </Card>
);

export const TableView = ({ place, schema }: { readonly place: TablePlace; readonly schema: TableSchema }): VNode => (
  <div class="stack">
    <Card
      title="Rows"
      aside={place.at === undefined && `${plural(schema.rows, 'row')}, ${formatBytes(schema.rowBytes)}`}
    >
      <KeyForm action="Find row" columns={schema.key} linkOf={(key) => linkTo({ ...place, key })} />
      <Rows place={place} columns={schema.columns} keyColumns={schema.key} />
    </Card>
    <div class="pair">
      <Columns schema={schema} />
      <Indexes indexes={schema.indexes} />
    </div>
    <Constraints tenantId={place.tenantId} schema={schema} />
  </div>
);

export const ProjectionView = (props: { readonly place: TablePlace; readonly schema: ProjectionSchema }): VNode => (
  <Card title="Groups" aside={`Projection of ${props.schema.table}`}>
    <Rows place={props.place} columns={props.schema.columns} keyColumns={[]} />
  </Card>
);
