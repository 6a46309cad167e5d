import {
  type ColumnDefinition,
  type ConnectOptions,
  connect,
  type Database,
  type Row,
  type TableDefinition,
  Tenant,
} from '@kimberlite/client';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { startDatabase, type TestDatabase } from '../src/index.ts';

/** A definition without static types, so that a test can vary it. */
export const table = (
  name: string,
  columns: Record<string, ColumnDefinition | object>,
  more: object = {},
): TableDefinition =>
  ({ name, columns: { id: 'int', ...columns }, primaryKey: ['id'], indexes: {}, ...more }) as TableDefinition;

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

export async function rowsOf(tenant: Tenant, name: string): Promise<Row[]> {
  const rows: Row[] = [];
  for await (const row of tenant.table(name).scan({}, { pageSize: 10_000 })) rows.push(row as Row);
  return rows;
}

export async function columnsOf(tenant: Tenant, name: string): Promise<string[]> {
  const found = (await tenant.tables()).find((row) => row['table'] === name);
  return ((found?.['columns'] ?? []) as { name: string; type: string }[]).map(
    (column) => `${column.name} ${column.type}`,
  );
}

type Exec = (command: { readonly type: string }, options?: object) => Promise<unknown>;
/** Stands between a client and the cluster. `send` executes the command. */
export type Interceptor = (command: { readonly type: string }, send: () => Promise<unknown>) => Promise<unknown>;

export interface MigrationNode {
  newTenant(): Promise<Tenant>;
  /** The same tenant through a client of its own. */
  another(tenant: Tenant, options?: Partial<ConnectOptions>): Promise<Tenant>;
  /** The same tenant, with each command passing through `intercept`. */
  intercepted(tenant: Tenant, intercept: Interceptor): Tenant;
}

/** Starts one node for the tests of a file. */
export function useNode(): MigrationNode {
  let node: TestDatabase;
  let lastTenantId = 100;
  beforeAll(async () => {
    node = await startDatabase();
  });
  afterAll(() => node.close());
  return {
    async newTenant() {
      const tenantId = ++lastTenantId;
      await node.createTenant({ tenantId, name: `t${tenantId}` });
      return node.tenant(tenantId);
    },
    async another({ tenantId }, options) {
      const db = await connect({ endpoints: [node.endpoint], ...options });
      onTestFinished(() => db.close());
      return db.tenant(tenantId);
    },
    intercepted({ tenantId }, intercept) {
      const exec: Exec = (command, options) => intercept(command, () => (node.exec as Exec)(command, options));
      const database = { exec, query: node.query.bind(node), watch: node.watch.bind(node) };
      return new Tenant(database as unknown as Database, tenantId);
    },
  };
}
