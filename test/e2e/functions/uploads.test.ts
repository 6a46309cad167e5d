import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { createToken, generateSigningKey } from '@kimberlite/auth';
import { expect, test } from 'vitest';
import { cleanUp } from '../../support/cleanup.ts';
import { cli } from '../../support/cli.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { linkLibraries } from '../../support/example-libraries.ts';
import { directoryForTest, repository } from '../../support/files.ts';
import { awsEnv, bucket, startSeaweed } from '../../support/object-store.ts';
import { weed } from '../../support/programs.ts';

test('the example uploads to a bucket with signed URLs, and keeps users apart', async (context) => {
  const store = await startSeaweed(weed.require(context));
  cleanUp(store.stop);
  const project = directoryForTest();
  const functions = join(project, 'uploads.ts');
  copyFileSync(join(repository, 'docs/examples/uploads.ts'), functions);
  linkLibraries(project);
  const env = { ...awsEnv(store.endpoint), UPLOADS_BUCKET: bucket };
  const cluster = await clusterForTest({ nodes: 1, settings: { functions }, environment: () => env });
  await (await cluster.connect()).createTenant({ tenantId: 1, name: 'one' });
  expect(await cli(['migrate', functions, '--tenant', '1', ...cluster.flags], { env })).toMatchObject({ code: 0 });
  const apiOf = async (subject) => {
    const token = await createToken({ key: generateSigningKey().privateKey, role: 'call', tenantId: 1, subject });
    return (await cluster.connect({ token })).tenant(1).functions();
  };
  const [ada, bob] = [await apiOf('ada'), await apiOf('bob')];
  const send = (url, options) => {
    expect(new URL(url).origin).toBe(store.endpoint);
    return fetch(url, options);
  };

  const body = new Blob(['<p>hello'], { type: 'text/html' });
  const { id, url } = (await ada.beginUpload({ size: body.size })).result;
  const file = { id, name: 'héllo.html' };
  expect((await send(url, { method: 'PUT', body: 'longer than announced' })).status).toBe(403);
  expect(await ada.finishUpload(file)).toMatchObject({ error: 'NotUploaded' });
  expect((await send(url, { method: 'PUT', body })).status).toBe(200);
  expect(await bob.finishUpload(file)).toMatchObject({ error: 'NotUploaded' });
  await ada.finishUpload(file);
  expect([await ada.files({}), await bob.files({})]).toMatchObject([[file], []]);
  const download = await send((await ada.downloadUrl({ id })).result);
  expect([await download.text(), download.headers.get('content-disposition')]).toEqual(['<p>hello', 'attachment']);
  expect((await send((await bob.downloadUrl({ id })).result)).status).toBe(404);
});
