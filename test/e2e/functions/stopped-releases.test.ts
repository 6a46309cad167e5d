import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { until } from '../../support/wait.ts';

/** Like many schedulers, it starts one interval for all jobs. */
const scheduler = `const jobs = [];
exports.every = (job) => jobs.push(job) === 1 && setInterval(() => jobs.forEach((each) => each()), 20);`;

/** Starts work of each kind. Timers add their names to a set, and all else reports over a connection to the test. */
const busy = (name: string, port: number): string => `
setInterval(() => beat('interval'), 20);
every(() => beat('package'));
void (async () => { for (;;) beat(await pause(20, 'loop')); })();
process.on('probe', () => beat('listener'));
const reconnect = () => net.connect(${port}, '127.0.0.1').on('error', () => {}).on('close', reconnect).write('${name}');
reconnect();
const server = net.createServer().listen(0, '127.0.0.1');
await once(server, 'listening');
process.ports['${name}'] = server.address().port;
const script = "require('net').connect(${port}, '127.0.0.1').write('${name}', () => console.log('up'))";
await once(new Worker(script, { eval: true, stdout: true }).stdout, 'data');
await once(spawn(process.execPath, ['-e', script]).stdout, 'data');`;

const app = (name: string, top: string, options: string): string => `
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import net from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { defineFunctions, query, z } from 'kimberlite/functions';
import { every } from 'scheduler';
const [beats, ports] = [(process.beats ??= new Set()), (process.ports ??= {})];
const beat = (kind) => beats.add('${name} ' + kind);
${top}
export default defineFunctions({
  ports: query(z.any(), () => ports),
  start: query(z.any(), () => void setInterval(() => beat('handler'), 20)),
  clear: query(z.any(), () => beats.clear()),
  beats: query(z.any(), () => (process.emit('probe'), [...beats].sort())),
}, ${options});`;

const beatsOf = (name: string): string[] =>
  ['interval', 'listener', 'loop', 'package'].map((kind) => `${name} ${kind}`);

test('a refused release stops, and so does a replaced one in the edition', async () => {
  const connected = new Map<object, string>();
  const server = createServer((socket) => {
    socket.on('data', (name) => connected.set(socket, String(name))).on('error', () => {});
    socket.on('close', () => connected.delete(socket));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;

  const cluster = await clusterForTest({ nodes: 1, settings: { deploys: 'allow' } });
  const cwd = join(cluster.directory, 'app');
  const write = (name: string, text: string): void => {
    mkdirSync(dirname(join(cwd, name)), { recursive: true });
    writeFileSync(join(cwd, name), text);
  };
  const run = async (...flags: string[]): Promise<string> => {
    const { code, err } = await cli(['deploy', '--endpoints', cluster.endpoints.join(), ...flags], { cwd });
    return code === 0 ? 'deployed' : err;
  };
  const deploy = (name: string, top: string, options = "{ edition: '0.6' }"): Promise<string> => {
    write('server/app.ts', app(name, top, options));
    return run();
  };
  const api = (await cluster.connect()).tenant(1).functions();
  let calls = 0;
  const activity = async () => {
    await api.clear(calls++);
    await sleep(100);
    return { beats: await api.beats(calls++), connections: [...new Set(connected.values())] };
  };
  const expectActive = (beats: string[], ...connections: string[]) =>
    expect.poll(activity, { timeout: 20_000 }).toEqual({ beats, connections });

  write('node_modules/scheduler/index.js', scheduler);
  expect(await deploy('refused', `${busy('refused', port)} throw new Error('not set');`, '{}')).toContain('not set');
  await expect.poll(() => [...connected.values()], { timeout: 20_000 }).toEqual([]);
  await until('its files are gone', () => readdirSync(join(cluster.directory, 'node-0/releases')).length === 0);

  expect(await deploy('first', busy('first', port))).toBe('deployed');
  await api.start({});
  await expectActive(['first handler', ...beatsOf('first')], 'first');
  const { first } = await api.ports({});
  const accepted = connect(first, '127.0.0.1').on('error', () => {});
  expect(await deploy('second', "every(() => beat('package'));")).toBe('deployed');
  await expectActive(['second package']);
  await until('the accepted connection has closed', () => accepted.closed);
  await new Promise((resolve, reject) => connect(first, '127.0.0.1', reject).on('error', resolve));
  expect(await run('--rollback')).toBe('deployed');
  await expectActive(beatsOf('first'), 'first');

  // Without the edition, releases run on, and may hand over their intervals in global variables.
  const swapped = "clearInterval(globalThis.swapped); globalThis.swapped = setInterval(() => beat('swapped'), 20);";
  const single = "globalThis.single ??= setInterval(() => beat('single'), 20);";
  expect(await deploy('old', swapped, '{}')).toBe('deployed');
  // This one loads, and its migration fails.
  const step = "export const migration = { steps: [{ name: 'fill', table: 'absent', backfill: { a: 1 } }] };";
  expect(await deploy('unmigrated', swapped + single + step, '{}')).toContain('on trial');
  await expectActive(['old swapped']);
  expect(await deploy('new', single, '{}')).toBe('deployed');
  await expectActive(['new single', 'old swapped']);
}, 180_000);
