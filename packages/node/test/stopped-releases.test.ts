import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { directoryForTest } from '../../../test/support/files.ts';

const built = (path: string): string => JSON.stringify(new URL(`../../app-runtime/dist/${path}.js`, import.meta.url));

const prelude = `
import { createHook } from 'node:async_hooks';
import { writeFileSync } from 'node:fs';
import { currentTask, Owner, runAs } from ${built('containment/application-code')};
import { adopt } from ${built('containment/late-resources')};
import { Lifetime } from ${built('containment/lifetime')};
import { loadAs, loadModule } from ${built('modules/load-module')};
const init = (_id, type, _trigger, resource) => {
  if (currentTask()) adopt(type, resource, currentTask(), { budget: { isOpen: true } });
};
createHook({ init }).enable();
const load = async (source) => {
  const lifetime = new Lifetime();
  writeFileSync('app.js', source);
  await loadModule('app.js', undefined, undefined, lifetime);
  return lifetime;
};
const finish = (result) => process.stdout.write(JSON.stringify(result), () => process.exit());`;

/** In a process of its own, because the test runner changes stacks. */
async function resultOf(script: string, ...flags: string[]): Promise<unknown> {
  const cwd = directoryForTest();
  writeFileSync(join(cwd, 'main.mjs'), prelude + script);
  return JSON.parse((await promisify(execFile)(process.execPath, [...flags, 'main.mjs'], { cwd })).stdout);
}

test("a release owns its timers and not the node's, however stacks are formatted", async () => {
  // `loadAs` stands for any of the node's code that starts a timer while it serves the application.
  const script = `
  const owns = (start) => {
    const lifetime = new Lifetime();
    runAs(new Owner('the functions module', undefined, undefined, lifetime).task, start);
    return lifetime.isBusy;
  };
  const starts = [() => setInterval(() => {}, 1e6), () => loadAs('the machine', async () => {})];
  const settings = [{}, { stackTraceLimit: 3 }, { prepareStackTrace: () => [] }];
  finish(settings.map((each) => Object.assign(Error, each) && starts.map(owns)));`;
  expect(await resultOf(script, '--enable-source-maps')).toEqual(Array.from({ length: 3 }, () => [true, false]));
}, 60_000);

test('a refused release has displaced work if it cleared a timer of the release in force', async () => {
  const script = `
  const rearm = 'clearTimeout(process.nextJob); process.nextJob = setTimeout(() => {}, 1e6);';
  const ticking = 'let timer; (function tick() { clearTimeout(timer); timer = setTimeout(tick); })();';
  (await load(rearm + ticking)).putInForce(false);
  const refused = [await load(ticking + 'await new Promise((r) => setTimeout(r, 20)); export {};'), await load(rearm)];
  finish(refused.map((each) => (each.end(), each.hasDisplacedWork)));`;
  expect(await resultOf(script)).toEqual([false, true]);
}, 60_000);

test('a release owns its server, socket, watcher, worker and child process', async () => {
  const sources = [
    "await once(net.createServer().listen(0, '127.0.0.1'), 'listening')",
    "net.connect(process.port, '127.0.0.1')",
    "(await import('node:timers/promises')).setTimeout(1e6)",
    "(await import('node:fs')).watch('.')",
    "globalThis.worker = new (await import('node:worker_threads')).Worker('', { eval: true })",
    "(await import('node:child_process')).spawn(process.execPath, ['-e', 'process.stdin.resume()'])",
  ];
  const imports = "import net from 'node:net'; import { once } from 'node:events';";
  const script = `${imports}
  const [server, owned] = [net.createServer().listen(0, '127.0.0.1'), []];
  await once(server, 'listening');
  process.port = server.address().port;
  for (const source of ${JSON.stringify(sources)}) owned.push((await load("${imports}" + source)).isBusy);
  finish(owned);`;
  expect(await resultOf(script)).toEqual(sources.map(() => true));
}, 60_000);
