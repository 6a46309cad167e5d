import { createHash, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect, it } from 'vitest';
import { Browser, requireBrowser } from '../../support/browser.ts';
import { bin } from '../../support/cli.ts';
import { repository, temporaryDirectory } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import { TestProcess } from '../../support/process.ts';

it('the security pages lead to a write from Node and from a browser', async ({ skip, onTestFinished }) => {
  requireBrowser({ skip });
  const port = await freeBasePort();
  const blocks = (page) =>
    [...readFileSync(join(repository, 'docs', page), 'utf8').matchAll(/^```\w+\n(.*?)^```/gms)].map(([, code]) =>
      code.replaceAll('7001', port).replaceAll('npx kimberlite', `"${process.execPath}" "${bin}"`),
    );
  const [start, program, query] = blocks('operations/security.md');
  const [createToken, backend, frontend] = blocks('guides/tokens.md');

  const project = temporaryDirectory();
  onTestFinished(project.remove);
  mkdirSync(join(project.path, 'node_modules'));
  symlinkSync(repository, join(project.path, 'node_modules/kimberlite'));
  const cwd = join(project.path, 'cluster');
  const run = async (script) => {
    const shell = new TestProcess('sh', ['-ec', script], { cwd });
    expect((await shell.ended).code, shell.err).toBe(0);
    return shell.out;
  };
  const runModule = (code) => {
    writeFileSync(join(cwd, 'main.mjs'), code);
    return run(`"${process.execPath}" main.mjs`);
  };

  const routes = { '/': '<!doctype html><p>an application' };
  const site = createServer(({ url }, response) => response.setHeader('content-type', 'text/html').end(routes[url]));
  await once(site.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => site.close());
  const origin = `http://127.0.0.1:${site.address().port}`;

  const env = { KIMBERLITE_ALLOWED_ORIGINS: origin };
  const nodes = new TestProcess('sh', ['-ec', `${start}wait`], { cwd: project.path, env });
  onTestFinished(async () => {
    if (nodes.child.exitCode === null) nodes.signalGroup('SIGKILL');
    await nodes.ended;
  });
  for (const replica of [0, 1, 2]) await nodes.prints(`replica ${replica} of 3 is up`);
  await runModule(program);
  routes['/token'] = await runModule(`${backend}console.log(await tokenFor({ id: 'ada', tenantId: 1 }));`);

  // Stands in for importing ca.pem, which would change the user's own certificate store.
  const trusted = [0, 1, 2].map((replica) => {
    const { publicKey } = new X509Certificate(readFileSync(join(cwd, `node-${replica}.pem`)));
    return createHash('sha256')
      .update(publicKey.export({ type: 'spki', format: 'der' }))
      .digest('base64');
  });
  const browser = new Browser();
  onTestFinished(() => browser.stop());
  await browser.start('light', [`--ignore-certificate-errors-spki-list=${trusted}`]);
  const { page } = await browser.visit(`${origin}/`, 'p');
  const bundle = await build({
    stdin: { contents: frontend, resolveDir: cwd },
    bundle: true,
    format: 'esm',
    write: false,
  });
  await page.evaluate(`(async () => { ${bundle.outputFiles[0].text} })()`);

  const rows = await run(createToken + query.replace('admin.token', 'billing.token'));
  expect(rows).toMatch(/from Node.*from a browser/s);
});
