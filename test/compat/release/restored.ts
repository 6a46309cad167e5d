import type { Database } from '@kimberlite/client';

// What the recording of a restored directory and its test share.

/** The highest id in each table that the restore discarded. */
export const lastOrder = 41;

export async function createOrders(db: Database, tenantId: number) {
  const tenant = db.tenant(tenantId);
  await tenant.createTable('orders', { columns: { id: { type: 'int', generated: 'id' } }, primaryKey: ['id'] });
  return tenant.table('orders');
}
