import { connect, type Database, type Tenant } from 'kimberlite/client';

// The names that a scenario can use without an import. This file runs in the scenario's process.

export { default as assert } from 'node:assert/strict';
export { readFile } from 'node:fs/promises';
export { connect, defineSchema, defineTable, KimberliteError } from 'kimberlite/client';

export const endpoints: string[] = [String(process.env['EXAMPLE_ENDPOINT'])];

let linesLeft = Number(process.env['EXAMPLE_LINES']);
console.log = (...values: unknown[]): void => {
  if (linesLeft === 0) return;
  const isLast = --linesLeft === 0;
  process.stdout.write(`printed ${JSON.stringify(values)}\n`, () => isLast && process.exit());
};
export const show = console.log;

/** Connects, and creates tenant 1. */
export async function open(): Promise<[Database, Tenant]> {
  const db = await connect({ endpoints });
  await db.createTenant({ tenantId: 1, name: 'clinic' }, { ifNotExists: true });
  return [db, db.tenant(1)];
}

/** Creates a table whose first column is its key. */
export async function filled(tenant: Tenant, name: string, columns: object, ...rows: object[]): Promise<unknown> {
  await tenant.createTable(name, { columns, primaryKey: Object.keys(columns).slice(0, 1) } as never);
  for (const row of rows) await tenant.table(name).insert(row as never);
  return tenant.table(name);
}

// The hooks of React for one component, which is rendered again whenever its store changes.

let memo: unknown;
let rerender: (() => void) | undefined;

export const useMemo = (create: () => unknown): unknown => (memo ??= create());

export function useSyncExternalStore(subscribe: (listener: () => void) => unknown, snapshot: () => unknown): unknown {
  if (rerender !== undefined) subscribe(rerender);
  rerender = undefined;
  return snapshot();
}

export const element = (_tag: string, _properties: unknown, text: string): string => text;

export function mount(component: () => unknown): void {
  rerender = () => show(component());
  rerender();
}
