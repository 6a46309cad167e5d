import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { Browser, requireBrowser, screenshot } from '../../support/browser.ts';
import { cli } from '../../support/cli.ts';
import { repository } from '../../support/files.ts';
import { freeBasePort, freePort } from '../../support/ports.ts';
import { TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import { installedProject } from './installed.ts';
import { install } from './starter.ts';

// Tests `kimberlite new`, from the installed package and from this checkout.

/** Makes the tutorial's changes. Each diff is one run of lines in the file that its first line names. */
function followTutorial(app: string): void {
  const diffs = [
    ...readFileSync(join(repository, 'docs/tutorial.md'), 'utf8').matchAll(/```diff\n@@ (\S+)\n(.+?)```/gs),
  ];
  expect(diffs).not.toEqual([]);
  for (const [, file, diff] of diffs) {
    const [before, after] = [/^\+.*\n/gm, /^-.*\n/gm].map((others) => diff.replace(others, '').replace(/^./gm, ''));
    const text = readFileSync(join(app, file), 'utf8');
    expect(text).toContain(before);
    writeFileSync(
      join(app, file),
      text.replace(before, () => after),
    );
  }
}

async function submit(page: Page, form: string, fields: Record<string, string> = {}): Promise<void> {
  if (form === 'Sign up' || form === 'Reset password') await page.locator('nav').getByText(form).click();
  const button = page.locator('[type=submit]', { hasText: form });
  await button.waitFor();
  for (const [label, text] of Object.entries(fields)) await page.getByLabel(label).fill(text);
  await button.click();
}

const project = installedProject();
// Outside the project, whose own packages must not be found.
const app = join(project.path, '../My App');
const bin = join(project.path, 'node_modules/.bin/kimberlite');

test('writes the same project from a tarball and from a checkout', async () => {
  const other = join(project.path, '../from-checkout');
  const [out, fromCheckout] = await Promise.all([project.run(bin, 'new', '../My App'), cli(['new', other])]);
  expect(out).toContain("cd '../My App'");
  expect(fromCheckout).toMatchObject({ code: 0 });
  const { name, dependencies } = JSON.parse(readFileSync(join(app, 'package.json'), 'utf8'));
  expect(name).toBe('my-app');
  expect(readFileSync(join(app, '.gitignore'), 'utf8').split('\n')).toEqual(
    expect.arrayContaining(['*.token', '*-key.pem', '/cluster/']),
  );
  const packed = async (directory: string) =>
    (await project.run('tar', '-tzf', join(directory, dependencies.kimberlite.replace('file:', '')))).split('\n');
  expect(await packed(other)).toEqual(await packed(app));
  await install(project, app);
}, 300_000);

test.each(['.', 'package.json'])('leaves the existing %s alone', async (path) => {
  await expect(project.run(bin, 'new', path)).rejects.toThrow('is not an empty directory');
});

test('its application runs, and takes the changes of the tutorial while it does', async ({ skip }) => {
  requireBrowser({ skip });
  const args = ['run', 'dev', '--', '--secure', '--nodes', '1', '--base-port', String(await freeBasePort(1))];
  const dev = new TestProcess('npm', args, { cwd: app, env: { PORT: String(await freePort()) } });
  onTestFinished(async () => {
    if (dev.child.exitCode === null) dev.signalGroup('SIGINT');
    await dev.ended;
  });
  const browser = new Browser();
  onTestFinished(() => browser.stop());
  await Promise.all([browser.start(), dev.prints('in two tabs')]);
  const address = /Open (\S+)/.exec(dev.out)[1];
  let { page, complaints } = await browser.visit(address, 'form');
  const shows = (selector: string, ...expected: string[]) =>
    expect.poll(() => page.locator(selector).allTextContents(), { timeout: 30_000 }).toEqual(expected);
  const Email = 'ada@example.com';
  await submit(page, 'Sign up', { Name: 'Ada', Email, Password: 'correct horse' });
  await page.getByLabel('Idea').fill('More tea');
  await page.getByText('Suggest').click();
  await page.getByTitle('Vote').click();
  await shows('li', 'More tea▲ 1');
  await until('dev shows the log of the mutation', () => dev.err.includes('node 0 new idea: "More tea"'));

  // A member sees each other member once and by name, until that one signs out.
  const second = new Browser();
  onTestFinished(() => second.stop());
  await second.start();
  const { page: bob } = await second.visit(page.url(), 'form');
  await submit(bob, 'Sign up', { Name: 'Bob', Email: 'bob@example.com', Password: 'correct horse' });
  await shows('.online b', 'Ada', 'Bob');
  const { page: again } = await second.visit(page.url(), 'form');
  await expect.poll(async () => (await again.locator('.online b').allTextContents()).sort()).toEqual(['Ada', 'Bob']);
  await screenshot(page, 'starter');
  await submit(bob, 'Sign out');
  await shows('.online b', 'Ada');
  await second.stop();

  // A reset in another tab signs this one out.
  await submit(page, 'Sign out');
  await submit(page, 'Reset password', { Email });
  await submit(page, 'Sign in', { Email, Password: 'correct horse' });
  await shows('.account span', 'Signed in as Ada');
  const link = /password reset for \S+ (\S+)/;
  await until('dev shows the link', () => link.test(dev.err));
  const other = await browser.visit(link.exec(dev.err)[1], 'form');
  await submit(other.page, 'Set password', { Password: 'another horse' });
  await shows('[type=submit]', 'Sign in');
  await screenshot(page, 'starter-signed-out');
  await submit(other.page, 'Sign in', { Email, Password: 'another horse' });
  await other.page.getByText('Signed in as Ada').waitFor();

  followTutorial(app);
  await until('dev reloads', () => dev.err.includes('Reloaded the functions'));
  const search = () => page.getByPlaceholder('Search').fill('te');
  await search().catch(async (error) => {
    // The renderer of Chromium 156 has ended with a segmentation fault while Vite reloaded this page.
    if (!/crashed/.test(error.message)) throw error;
    const reopened = await browser.visit(address, 'form');
    [page, complaints] = [reopened.page, complaints.concat(reopened.complaints)];
    await search();
  });
  await shows('output', 'More tea');
  await page.getByTitle('Vote').dblclick();
  await until('dev shows the log of the action', () => dev.err.includes('node 0 idea 1 is popular'));

  // A route outside /api/ works at the page's origin, so links to it do.
  const module = join(app, 'server/app.ts');
  const added = "$& home: addedRoute('GET /home', ({ origin }) => new Response(origin), { public: true }),";
  const text = readFileSync(module, 'utf8').replace(/export default defineFunctions\(\s*\{/, added);
  writeFileSync(module, `import { route as addedRoute } from 'kimberlite/functions';\n${text}`);
  const { origin } = new URL(page.url());
  await expect.poll(async () => (await fetch(`${origin}/home`)).text(), { timeout: 30_000 }).toBe(origin);
  // A change of the user closes a connection that may still be opening.
  const isExpected = (line: string) => /^request: http:\/\/localhost:|closed before the connection/.test(line);
  expect(complaints.filter((line) => !isExpected(line))).toEqual([]);
});

test('its application passes its test, compiles and builds', async () => {
  const [tested] = await Promise.all(
    ['test', 'build'].map((script) => project.run('npm', '--prefix', app, 'run', script)),
  );
  expect(tested).toContain('1 passed');
  expect(existsSync(join(app, 'web/dist/index.html'))).toBe(true);
});
