import { expect, onTestFinished, test } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { Fixtures } from './fixtures.ts';
import { indexed, indexedRows, indexProgress, padding, rankOf } from './index-build.ts';
import { releasedNode, start } from './released-node.ts';
import { releases } from './releases.ts';

test.each(releases.filter(({ protocol }) => protocol >= 5))(
  'an index is completed from the sorted runs in a checkpoint of release $name',
  async (release) => {
    const fixtures = new Fixtures(release);
    const node = await releasedNode(fixtures, 'index-build.txt.br', { clusterId: fixtures.clusterId });
    onTestFinished(node.destroy);
    const { out } = await cliInProcess(['verify', node.member(0).dataDir, '--json']);
    expect(JSON.parse(out)).toMatchObject(JSON.parse(fixtures.text('index-build-verify.txt')));
    await start(node);
    const db = await node.connect();
    await expect
      .poll(async () => (await db.query(indexProgress)).rows)
      .toEqual([{ state: 'ready', entries: indexedRows }]);
    const table = db.tenant(indexed.tenantId).table(indexed.table);
    const ranks: number[] = [];
    for await (const { id } of table.scan({ where: { padding }, orderBy: ['rank'], select: ['id'] }))
      ranks.push(rankOf(Number(id)));
    expect(ranks).toEqual(Array.from({ length: indexedRows }, (_, rank) => rank));
    await expect(table.insert({ id: -1, rank: rankOf(9000) })).rejects.toMatchObject({ code: 'UniqueViolation' });
  },
);
