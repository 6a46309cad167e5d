import { expect, it } from 'vitest';
import { useCluster } from './cluster-fixture.ts';

const { cli, exec } = useCluster();

it('query prints related rows as JSON, and the timestamps of paths and periods as times', async () => {
  const references = { parent: { columns: ['up'], table: 't' } };
  const columns = { id: 'int', up: 'int?', at: 'timestamp', data: 'bytes?' };
  const rows = [
    { id: 1, at: '1969-07-20T20:17Z' },
    { id: '9007199254740993', up: 1, at: 0, data: 'AAE=' },
  ];
  await exec(
    { type: 'CreateTenant', name: 'one' },
    { type: 'CreateTable', table: 't', columns, primaryKey: ['id'], references },
    { type: 'InsertMany', table: 't', rows },
  );
  const print = async (query: object, ...flags: string[]) =>
    (await cli(['query', JSON.stringify({ tenantId: 1, table: 't', ...query }), ...flags])).out;
  const related = { select: ['parent.at'], with: { t: { select: ['id', 'data'] } } };
  expect(await print(related)).toContain('[{"id":"9007199254740993","data":"AAE="}]');
  expect((await print(related, '--format', 'csv')).split(/\r?\n/)).toEqual([
    'parent.at,t',
    ',"[{""id"":""9007199254740993"",""data"":""AAE=""}]"',
    expect.stringMatching(/^1969-07-20T20:17:00.*Z,\[\]$/),
    '',
  ]);
  const computed = { next: { add: ['parent.at', 60e6] }, hour: { datePart: ['at', 'hour'], timeZone: 'Asia/Tokyo' } };
  const computing = { computed, select: ['next', 'hour'], with: { t: { count: true } }, offset: 1 };
  expect(await print(computing, '--format', 'csv')).toMatch(/^next,hour,t\s+1969-07-20T20:18:00.*Z,9,0\s+$/);
  const grouped = {
    groupBy: [{ column: 'at', unit: 'year', as: 'year' }],
    aggregates: { first: { min: 'parent.at' } },
  };
  expect(await print(grouped)).toMatch(/1970-01-01T00:00:00.*1969-07-20T20:17:00/);
});
