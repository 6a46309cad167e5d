// The SDK's process in fast-paths.test.ts. It prints the results of a mutation and an action.
import { connect } from '@kimberlite/client';

const db = await connect({ endpoints: [process.argv[2]], connectTimeoutMs: 30_000 });
await db.createTenant({ tenantId: 1, name: 'numbers' });
await db.tenant(1).createTable('numbers', { columns: { id: 'int' }, primaryKey: ['id'] });
const app = db.tenant(1).functions();
console.log(JSON.stringify([(await app.add(1)).result, (await app.addTwice(1)).result]));
await db.close();
