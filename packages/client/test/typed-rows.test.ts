import { afterAll, beforeAll, describe, expect, expectTypeOf, it } from 'vitest';
import { freePort } from '../../../test/support/ports.ts';
import {
  connect,
  type Database,
  type Row,
  type RowChange,
  type RowInput,
  type Table,
  type TableQuery,
  type Tenant,
  type Watch,
} from '../src/index.ts';
import { OneNodeServer } from './one-node-server.ts';

interface Patient {
  id: number;
  name: string;
  ward: number | null;
}

let server: OneNodeServer;
let db: Database;
let clinic: Tenant;
let patients: Table<Patient>;

beforeAll(async () => {
  server = await OneNodeServer.start(await freePort());
  db = await connect({ endpoints: [server.endpoint] });
  await db.createTenant({ tenantId: 1, name: 'clinic' });
  clinic = db.tenant(1);
  await clinic.createTable('patients', {
    columns: { id: 'int', name: 'text', ward: 'int?' },
    primaryKey: ['id'],
  });
  patients = clinic.table<Patient>('patients');
  await patients.insert({ id: 1, name: 'Ada', ward: 2 });
});
afterAll(async () => {
  await db.close();
  await server.stop();
});

describe('a table with a type', () => {
  it('makes only nullable columns optional, and rejects unknown ones', async () => {
    await patients.upsert({ id: 2, name: 'Grace' });
    await patients.update({ id: 2 }, { ward: null });
    // @ts-expect-error: a name is needed
    await expect(patients.insert({ id: 3 })).rejects.toThrow('name');
    // @ts-expect-error: no such column
    await expect(patients.update({ id: 2 }, { nmae: 'G' })).rejects.toThrow('nmae');
  });

  it('types results as full rows, or as the selected columns', async () => {
    const patient = await patients.get({ id: 1 });
    expectTypeOf(patient).toEqualTypeOf<Patient | null>();
    const seen = await patients.get({ id: 1 }, { select: ['ward', '$version'] });
    expectTypeOf(seen).toEqualTypeOf<{ ward: number | null; $version: number } | null>();
    expect(seen?.ward).toBe(2);
    const { rows } = await patients.query({ select: ['name'], orderBy: ['id'] });
    expectTypeOf(rows).toEqualTypeOf<readonly { name: string }[]>();
    expect(rows[0]).toEqual({ name: 'Ada' });
    expectTypeOf((await patients.query({ where: { ward: 2 } })).rows).toEqualTypeOf<readonly Patient[]>();
    const wards = await patients.query({ groupBy: ['ward'], aggregates: { n: 'count' } });
    expectTypeOf(wards.rows).toEqualTypeOf<readonly Row[]>();
  });

  it('returns untyped rows for a query that is not a literal, and flags unknown options', async () => {
    const query: TableQuery = { select: ['id'] };
    expectTypeOf((await patients.query(query)).rows).toEqualTypeOf<readonly Row[]>();
    // @ts-expect-error: misspelt
    await expect(patients.query({ wher: { ward: 2 }, limit: 5 })).rejects.toThrow('wher');
    // @ts-expect-error: misspelt
    await patients.get({ id: 1 }, { consistancy: 'local', timeoutMs: 5_000 });
  });

  it('takes a second type for rows to insert, and unions', () => {
    const wards = clinic.table<{ id: number; beds: number }, { id: number; beds?: number }>('wards');
    expectTypeOf<Parameters<typeof wards.insert>[0]>().toEqualTypeOf<{ id: number; beds?: number }>();
    type Event = { id: number; kind: 'a'; x: number } | { id: number; kind: 'b'; y: string };
    expectTypeOf<{ id: 1; kind: 'b'; y: 'z' }>().toExtend<RowInput<Event>>();
  });

  it('pages with a cursor that starts as undefined', async () => {
    const names: string[] = [];
    let cursor: string | undefined;
    do {
      const page = await patients.query({ orderBy: ['id'], limit: 1, cursor });
      names.push(...page.rows.map(({ name }) => name));
      cursor = page.cursor;
    } while (cursor !== undefined);
    expect(names).toEqual(['Ada', 'Grace']);
  });

  it('types the rows of its watch', () => {
    expectTypeOf(patients.watch).returns.toEqualTypeOf<Watch<Patient>>();
    expectTypeOf<RowChange<Patient>['after']>().toEqualTypeOf<Patient | null>();
  });

  it('returns untyped rows if no type was given', async () => {
    expectTypeOf(await clinic.table('patients').get({ id: 1 })).toEqualTypeOf<Row | null>();
  });
});

describe('an undefined guard', () => {
  const nothing = { ifVersion: undefined } as unknown as { ifVersion: number };

  it('is rejected, because the write would be unguarded', async () => {
    await expect(patients.update({ id: 1 }, { ward: 3 }, nothing)).rejects.toThrow('ifVersion: is undefined');
    await expect(patients.delete({ id: 1 }, nothing)).rejects.toThrow('ifVersion: is undefined');
    const within = clinic.transaction((tx) => void tx.table('patients').delete({ id: 1 }, nothing));
    await expect(within).rejects.toThrow('ifVersion: is undefined');
    const version = undefined as unknown as number;
    const raw = { type: 'Delete', tenantId: 1, table: 'patients', key: { id: 1 }, ...nothing } as const;
    await expect(db.exec(raw)).rejects.toThrow('ifVersion: is undefined');
    const required = clinic.transaction((tx) => void tx.require({ table: 'patients', key: { id: 1 }, version }));
    await expect(required).rejects.toThrow('version: is undefined');
    expect((await patients.get({ id: 1 }))?.ward).toBe(2);
  });
});
