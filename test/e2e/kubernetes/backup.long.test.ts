import { join } from 'node:path';
import { expect, it } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { awsEnv, bucket, startSeaweed } from '../../support/object-store.ts';
import { age, weed } from '../../support/programs.ts';
import { outputOf } from './chart.ts';
import { TestNamespace } from './test-namespace.ts';

const timeout = 1_200_000;

/** Writes three rows under an archiver. Returns the position of the last. */
async function archiveRows(k: TestNamespace, values: string, inspect: () => Promise<string>): Promise<number> {
  await k.init('shop');
  await k.applySecrets('shop', '--archiver');
  await k.install('shop', `--set=archiver.enabled=true,${values}`);
  await k.rolledOut('shop');
  for (const id of [1, 2, 3]) await k.write('shop', id);
  const { position } = JSON.parse(await k.cli('shop', 'query', '{"tenantId":1,"table":"notes"}', '--json'));
  const writtenAtMs = Date.now();
  await k.until('the archive has the rows', async () => {
    const { ranges = [] } = JSON.parse(await inspect().catch(() => '{}'));
    return Date.parse(ranges.at(-1)?.to) > writtenAtMs;
  });
  return position;
}

it('archives to S3 with encryption, and restores beside the running release', { timeout }, async (test) => {
  const store = await startSeaweed(weed.require(test));
  cleanUp(store.stop);
  const k = await TestNamespace.start(test, ['shop', 'copy']);
  const key = join(k.directory, 'backup.key');
  await outputOf(`${age.require(test)}-keygen`, ['-o', key]);
  const env = awsEnv(store.endpoint);
  const literals = Object.entries(env).map(([name, value]) => `--from-literal=${name}=${value}`);
  await k.kubectl(['create', 'secret', 'generic', 'backup', `--from-file=${key}`, ...literals]);
  const location = `s3://${bucket}/shop`;
  const inspect = (...flags: string[]): Promise<string> =>
    k.cliWith(env, 'shop', 'inspect', 'archive', location, ...flags);
  const values = `archiver.secret=backup,archiver.to=${location}`;
  const position = await archiveRows(k, values, () => inspect('--json', `--key-file=${key}`));
  await expect(inspect()).rejects.toThrow('encrypted');

  await k.init('copy');
  await k.applySecrets('copy');
  await k.install('copy', `--set=restore.from=${location},restore.secret=backup,restore.before=${position}`);
  await k.rolledOut('copy');
  expect(await k.ids('copy')).toEqual([1, 2]);
  expect(await k.ids('shop')).toEqual([1, 2, 3]);

  // The values are still set, but a lost volume is not restored again.
  await k.loseVolumes('copy-1');
  await k.logged('copy-1', 'prepare', 'it has had one with data');
});

it('archives to a volume, and restores under the same name after every volume is lost', { timeout }, async (test) => {
  const k = await TestNamespace.start(test, ['shop']);
  const inspect = (): Promise<string> =>
    k.cli('shop', 'inspect', 'archive', join(k.hosts.volumeOf('shop-archive'), 'archive'), '--json');
  await archiveRows(k, 'archiver.encrypt=false', inspect);
  await k.uninstall('shop');
  await k.kubectl(['delete', 'pvc', '-l', 'app=shop']);

  await k.init('shop');
  await k.applySecrets('shop');
  await k.install(
    'shop',
    '--set=restore.claim=shop-archive,restore.from=archive,restore.at=latest,restore.encrypted=false',
  );
  await k.rolledOut('shop');
  await k.write('shop', 4);
  expect(await k.ids('shop')).toEqual([1, 2, 3, 4]);
});
