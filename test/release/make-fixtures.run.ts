import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ProcessCluster } from '@kimberlite/drill';
import { onTestFinished, test } from 'vitest';
import { writeEntries } from '../golden/golden-text.ts';
import { temporaryDirectory, until } from '../support/dev-cluster.ts';
import { buildRelease } from './build.ts';
import { listExports } from './exports.ts';
import { clusterId, fixturePath, packDirectory } from './fixtures.ts';
import { recordFrames } from './frames.ts';
import { runGeneratedCases } from './generated.ts';
import { traceReplay } from './replay.ts';
import { listNames, listServed } from './surface.ts';
import { readChanges, readRows, runWorkload } from './workload.ts';

const write = (name: string, text: string): void => writeFileSync(fixturePath(name), text);
const writeLines = (name: string, lines: readonly string[]): void => write(name, `${lines.join('\n')}\n`);

test('record the fixtures with a build of the release', async () => {
  if (existsSync(fixturePath(''))) throw new Error(`${fixturePath('')} exists; a release is recorded only once`);
  const scratch = temporaryDirectory();
  onTestFinished(scratch.remove);
  const release = buildRelease(scratch.path);
  const cli = (...args: string[]): string =>
    execFileSync(process.execPath, [release.bin, ...args], { encoding: 'utf8' });
  mkdirSync(fixturePath(''));
  writeLines('exports.txt', await listExports(release));
  writeLines('names.txt', await listNames(release));
  write('generated.txt', writeEntries(runGeneratedCases(release)));

  const cluster = await ProcessCluster.create({
    bin: release.bin,
    nodes: 1,
    directory: scratch.path,
    settings: { clusterId },
  });
  onTestFinished(() => cluster.close());
  cluster.startAll();
  await cluster.converged();
  using proxy = await recordFrames(release, cluster.endpoints.join());
  await using db = await release.load('client/index').connect({ endpoints: [proxy.endpoint] });
  await runWorkload(db);
  writeLines('rows.txt', await readRows(db));
  writeLines('changes.txt', await readChanges(db));
  await db.status();
  write('frames.txt', writeEntries(proxy.frames));
  await db.close();
  writeLines('served.txt', await listServed(`http://127.0.0.1:${cluster.members[0]?.admin}`));
  const endpoints = ['--endpoints', cluster.endpoints.join()];
  write('export.jsonl', cli('export', ...endpoints));

  const paths = { directory: join(scratch.path, 'node-0'), backup: join(scratch.path, 'backup') };
  cli('backup', paths.directory, paths.backup);
  writeLines('replay.txt', (await traceReplay(release, paths.backup)).hashes);

  // A second checkpoint trims the log, so the directory can be opened only through a checkpoint.
  const [{ op }] = JSON.parse(cli('exec', '{"type":"Checkpoint"}', '--json', ...endpoints));
  await until('the checkpoint is durable', async () => (await cluster.status(0))?.checkpoint === op);
  cli('exec', '{"type":"CreateTenant","tenantId":8,"name":"after the checkpoint"}', ...endpoints);
  await cluster.signal(0, 'SIGKILL');
  for (const [name, path] of Object.entries(paths)) {
    write(`${name}.txt`, packDirectory(path));
    write(`${name}-verify.txt`, cli('verify', path, '--json'));
  }
});
