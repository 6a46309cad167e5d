import { defineTable, type MigrationStep, type RowOf, type Tenant } from '../src/index.ts';

// The compiler checks this file. It is never run.

const patients = defineTable('patients', {
  columns: { id: 'int', name: 'text', seen: 'timestamp?' },
  primaryKey: ['id'],
});

interface Earlier {
  readonly first: string;
}

export async function steps(clinic: Tenant): Promise<void> {
  const listed: MigrationStep[] = [
    {
      name: 'a',
      table: patients,
      backfill: { name: (row) => `${row['first']}`, seen: new Date() },
      where: { id: { gt: 1 } },
    },
    { name: 'b', table: 'patients', backfill: { name: (row: { first: string }) => row.first.trim() } },
    {
      name: 'c',
      table: patients,
      backfill: { name: async (row: RowOf<typeof patients>) => row.name },
      overwrite: true,
    },
    { name: 'd', table: patients, backfill: { name: (row: Earlier) => row.first } },
    // @ts-expect-error A step needs a name.
    { table: patients, drop: ['fax'] },
    // @ts-expect-error `drop` takes a list.
    { name: 'e', table: patients, drop: 'fax' },
  ];
  await clinic.migrate({ patients }, { steps: listed, version: 2 });
  await clinic.alterTable('patients', {
    change: { seen: { default: new Date() } },
    addChecks: { past: { seen: { lt: new Date() } } },
  });
}
