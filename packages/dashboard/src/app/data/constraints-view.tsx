import type { VNode } from 'preact';
import { linkTo } from '../route.ts';
import { Card, Table } from '../widgets.tsx';
import type { TableSchema } from './schema.ts';
import { FullValue } from './value-view.tsx';

interface Props {
  readonly tenantId: number;
  readonly schema: TableSchema;
}

const Name = ({ name }: { readonly name: string }): VNode => (
  <th scope="row" class="wraps">
    {name}
  </th>
);

const References = ({ tenantId, schema }: Props): VNode => (
  <Card title="References">
    <Table label="References" columns={['Reference', 'Columns', 'Table', 'On delete']}>
      {Object.entries(schema.references).map(([name, { columns, table, onDelete }]) => (
        <tr>
          <Name name={name} />
          <td class="wraps">{columns.join(', ')}</td>
          <td class="wraps">
            <a href={linkTo({ tenantId, table })}>{table}</a>
          </td>
          <td>{onDelete}</td>
        </tr>
      ))}
    </Table>
  </Card>
);

const Checks = ({ schema }: Pick<Props, 'schema'>): VNode => (
  <Card title="Checks">
    <Table label="Checks" columns={['Check', 'Condition']}>
      {Object.entries(schema.checks).map(([name, condition]) => (
        <tr>
          <Name name={name} />
          <td class="wraps">
            <FullValue value={condition} type="json" />
          </td>
        </tr>
      ))}
    </Table>
  </Card>
);

/** A table's references and checks. Null if it has none. */
export function Constraints({ tenantId, schema }: Props): VNode | null {
  const hasReferences = Object.keys(schema.references).length > 0;
  const hasChecks = Object.keys(schema.checks).length > 0;
  if (!hasReferences && !hasChecks) return null;
  return (
    <div class="pair">
      {hasReferences && <References tenantId={tenantId} schema={schema} />}
      {hasChecks && <Checks schema={schema} />}
    </div>
  );
}
