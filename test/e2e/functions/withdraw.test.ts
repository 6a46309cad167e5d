import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connectTo } from '@kimberlite/tooling';
import { expect, onTestFinished, test } from 'vitest';
import { awaitLoaded } from '../../../packages/cli/src/deploy/ask-nodes.ts';
import { buildRelease } from '../../../packages/cli/src/deploy/build-release.ts';
import { ReleaseStore } from '../../../packages/cli/src/deploy/release-store.ts';
import { headOfDryRun } from '../../../packages/cli/src/deploy/withdraw-files.ts';
import { cli, cliInProcess, spawnCli } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { planNodes } from '../../support/nodes.ts';

const [list, script] = ['customers.csv', 'assets/page-B3xK_9aZ.js'];

test('files outlive their release until the edition or the operator withdraws them', async () => {
  const directory = directoryForTest();
  const [module, site] = [join(directory, 'app.js'), join(directory, 'site')];
  const [{ file, endpoint }] = await planNodes(directory, 1, { deploys: 'allow' });
  await cliInProcess(['format', '--config', file]);
  let node = spawnCli(['start', '--config', file]);
  onTestFinished(() => node.kill());
  await node.prints('is up');

  const write = (names: string[], options = {}): void => {
    const code = `export default defineFunctions({}, ${JSON.stringify(options)});`;
    writeFileSync(module, `import { defineFunctions } from 'kimberlite/functions'; ${code}`);
    rmSync(site, { recursive: true, force: true });
    mkdirSync(join(site, 'assets'), { recursive: true });
    for (const name of ['index.html', 'robots.txt', ...names]) writeFileSync(join(site, name), name);
  };
  const run = async (...flags: string[]) => {
    const { code, out, err } = await cli(['deploy', '--json', '--endpoints', endpoint, ...flags], { cwd: directory });
    expect(code, out + err).toBe(0);
    return { err, ...JSON.parse(out) };
  };
  const deploy = (...project: Parameters<typeof write>) => (write(...project), run(module, '--site', site));
  const served = async (names = [list, script]): Promise<string[]> => {
    const answers = await Promise.all(names.map((name) => fetch(`${endpoint.replace('ws', 'http')}/${name}`)));
    return names.filter((_, i) => answers[i].status !== 404);
  };

  await deploy([list, script]);
  expect(await deploy([], { edition: '0.6' })).toMatchObject({ stillPublic: [] });
  expect(await served()).toEqual([script]);

  expect(await deploy([])).toMatchObject({ stillPublic: [`/${list}`], err: expect.stringContaining(list) });
  expect(await run('--withdraw', 'unhashed', '--dry-run')).toMatchObject({ withdrawn: [`/${list}`] });
  expect(await served()).toEqual([list, script]);
  await run('--withdraw', 'unhashed');
  expect(await served()).toEqual([script]);
  expect(await run('--withdraw', 'all')).toMatchObject({ withdrawn: [`/${script}`] });

  // A withdrawal outlasts a switch and a restart, but not the return of its release.
  await run('--rollback');
  await node.kill();
  node = spawnCli(['start', '--config', file]);
  await node.prints('is up');
  expect(await served([list, script, 'robots.txt'])).toEqual(['robots.txt']);
  expect((await run('--rollback')).err).toContain('serves them again');
  expect(await served()).toEqual([list, script]);

  // The trial of a dry run publishes nothing.
  write(['draft.pdf']);
  const release = await buildRelease({ directory, module, site, include: [], external: [] });
  const endpoints = { urls: [endpoint] };
  const client = await connectTo(endpoints);
  onTestFinished(() => client.close());
  const store = new ReleaseStore(client);
  await store.writeHead(await headOfDryRun(endpoints, await store.readHead(), release.id));
  await store.upload(release);
  await awaitLoaded(endpoints, release.id, store.position);
  expect(await served(['draft.pdf'])).toEqual([]);
}, 120_000);
