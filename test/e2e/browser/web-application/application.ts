import { connect, type Row } from '@kimberlite/client';

// An application that has only the SDK. It is compiled with the strict `tsconfig.json` beside it.

type Patient = { id: number; name: string };

async function roundTrip(endpoint: string): Promise<readonly (Row | null)[]> {
  await using db = await connect({ endpoints: [endpoint], connectTimeoutMs: 2000 });
  await db.createTenant({ tenantId: 1, name: 'clinic' });
  await db.tenant(1).createTable('patients', { columns: { id: 'int', name: 'text' }, primaryKey: ['id'] });
  const patients = db.tenant(1).table('patients');
  const ada: Patient = { id: 1, name: 'Ada' };
  const { position } = await patients.insert(ada);
  for await (const { after } of patients.watch({ from: position - 1 })) return [after, await patients.get({ id: 1 })];
  return [];
}

Object.assign(globalThis, { roundTrip });
