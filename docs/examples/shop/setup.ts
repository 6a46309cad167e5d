// Creates the shop's tenant, tables and products: `tsx setup.ts [ENDPOINT]`. A secure cluster needs KIMBERLITE_TOKEN.
import { connect } from 'kimberlite/client';
import type shop from './shop.js';
import { tables } from './shop.js';

const token = process.env['KIMBERLITE_TOKEN'];
const db = await connect({ endpoints: [process.argv[2] ?? 'ws://127.0.0.1:7001'], ...(token && { token }) });
await db.createTenant({ tenantId: 104, name: 'shop' }, { ifNotExists: true });
await db.tenant(104).migrate(tables);
const api = db.tenant(104).functions<typeof shop>();
await api.restock({ sku: 'tea', name: 'Green tea', cents: 1_200, stock: 20 });
await api.restock({ sku: 'pot', name: 'Teapot', cents: 3_000, stock: 1 });
await db.close();
