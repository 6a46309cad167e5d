import { defineTable, type RowOf, type Tenant } from '../src/index.ts';

// Returned bytes pass where the web's APIs need a `Uint8Array<ArrayBuffer>`. The compiler checks this file.

const files = defineTable('files', { columns: { id: 'int', data: 'bytes', icon: 'bytes?' }, primaryKey: ['id'] });

export async function serve(tenant: Tenant): Promise<unknown[]> {
  const [row] = (await tenant.table(files).query()).rows;
  if (row === undefined) return [];
  const exact: Uint8Array<ArrayBuffer> = row.data;
  // @ts-expect-error The type is not `any`.
  const text: string = row.data;
  return [
    [exact, text, new Response(row.data), new Response(row.icon), new Blob([row.data.subarray(1)])],
    crypto.subtle.digest('SHA-256', row.data),
  ];
}

export const fake = (data: Uint8Array, icon: Buffer): RowOf<typeof files> => ({ id: 1, data, icon });
