import type { Row, Value } from '@kimberlite/client';
import type { VNode } from 'preact';
import { formatBytes, formatCount, none } from '../format.ts';
import { linkTo } from '../route.ts';
import { Card, Table } from '../widgets.tsx';
import { KeyForm } from './key-form.tsx';
import { Loaded, Paged, useLoad } from './loading.tsx';
import { BriefValue } from './value-view.tsx';

const count = (value: Value | undefined): string => formatCount(Number(value));
const bytes = (value: Value | undefined): string => (typeof value === 'number' ? formatBytes(value) : none);
export const names = (value: Value | undefined): string => (Array.isArray(value) ? value.join(', ') : none);

const TableLink = ({ tenantId, table }: { readonly tenantId: number; readonly table: string }): VNode => (
  <a class="brief" href={linkTo({ tenantId, table })}>
    {table}
  </a>
);

const TenantRow = ({ row }: { readonly row: Row }): VNode => (
  <tr>
    <th scope="row">{String(row['tenantId'])}</th>
    <td>
      <a href={linkTo({ tenantId: Number(row['tenantId']) })}>
        <BriefValue value={row['name']} type="text" />
      </a>
    </td>
    <td>{count(row['tables'])}</td>
    <td>{count(row['rows'])}</td>
    <td>{bytes(row['usedBytes'])}</td>
    <td>{bytes(row['quotaBytes'])}</td>
    <td>{bytes(row['historyBytes'])}</td>
  </tr>
);

/**
 * A form that opens a tenant by id, and the list of tenants if `mayList` is set. A token that is limited to certain
 * tables may not list tenants.
 */
export const Tenants = ({ mayList }: { readonly mayList: boolean }): VNode => (
  <Card title="Tenants">
    <KeyForm
      action="Open tenant"
      columns={[{ name: 'Tenant id', type: 'int' }]}
      pattern="[0-9]{1,16}"
      linkOf={([id]) => linkTo({ tenantId: Number(id) })}
    />
    {mayList && (
      <Paged query={{ tenantId: 0, table: '$tenants' }} empty="This cluster has no tenants yet.">
        {(rows) => (
          <Table label="Tenants" columns={['Id', 'Name', 'Tables', 'Rows', 'Size', 'Quota', 'History']}>
            {rows.map((row) => (
              <TenantRow key={row['tenantId']} row={row} />
            ))}
          </Table>
        )}
      </Paged>
    )}
  </Card>
);

export const Tables = ({ tenantId }: { readonly tenantId: number }): VNode => (
  <Card title="Tables">
    <Paged
      query={{ tenantId, table: '$tables', select: ['table', 'primaryKey', 'indexes', 'rows', 'rowBytes'] }}
      empty="This tenant has no tables yet."
    >
      {(rows) => (
        <Table label="Tables" columns={['Table', 'Rows', 'Size', 'Primary key', 'Indexes']}>
          {rows.map((row) => (
            <tr key={row['table']}>
              <th scope="row">
                <TableLink tenantId={tenantId} table={String(row['table'])} />
              </th>
              <td>{count(row['rows'])}</td>
              <td>{bytes(row['rowBytes'])}</td>
              {[row['primaryKey'], row['indexes']].map((list) => (
                <td>
                  <span class="brief">{names(list) || none}</span>
                </td>
              ))}
            </tr>
          ))}
        </Table>
      )}
    </Paged>
  </Card>
);

export const Projections = ({ tenantId }: { readonly tenantId: number }): VNode => (
  <Card title="Projections">
    <Paged
      query={{ tenantId, table: '$projections', select: ['projection', 'table', 'groups', 'state'] }}
      empty="This tenant has no projections."
    >
      {(rows) => (
        <Table label="Projections" columns={['Projection', 'Of table', 'Groups', 'State']}>
          {rows.map((row) => (
            <tr key={row['projection']}>
              <th scope="row">
                <TableLink tenantId={tenantId} table={String(row['projection'])} />
              </th>
              <td>{String(row['table'])}</td>
              <td>{count(row['groups'])}</td>
              <td>{String(row['state'])}</td>
            </tr>
          ))}
        </Table>
      )}
    </Paged>
  </Card>
);

export function Tenant({ tenantId }: { readonly tenantId: number }): VNode {
  const tenant = useLoad(async (reader, signal) => {
    const [row] = (await reader.query({ tenantId, table: '$tenants' }, signal)).rows;
    if (row === undefined) throw new Error(`Tenant ${tenantId} does not exist.`);
    return row;
  });
  return (
    <Loaded from={tenant}>
      {(row) => (
        <div class="stack">
          <p>
            <BriefValue value={row['name']} type="text" />{' '}
            <span class="quiet">
              Rows: {count(row['rows'])}. Size: {bytes(row['usedBytes'])}.
            </span>
          </p>
          <Tables tenantId={tenantId} />
          <Projections tenantId={tenantId} />
        </div>
      )}
    </Loaded>
  );
}

/** Links to the tables that the user's token is limited to. Such a token may not query the tenant's list of tables. */
export const GrantedTables = (props: { readonly tenantId: number; readonly tables: readonly string[] }): VNode => (
  <Card title="Tables" aside="Named by your token">
    <ul>
      {props.tables.map((table) => (
        <li>
          <TableLink tenantId={props.tenantId} table={table} />
        </li>
      ))}
    </ul>
  </Card>
);
