import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { clusterStatus } from '@kimberlite/client';
import { expect, it, onTestFinished } from 'vitest';
import { bin } from '../../support/cli.ts';
import { upLine } from '../../support/dev.ts';
import { directoryForTest, repository } from '../../support/files.ts';
import { freeBasePort } from '../../support/ports.ts';
import { TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';

const defaultBasePort = 7001;

function extract(text: string, pattern: RegExp): string {
  const found = pattern.exec(text)?.[1];
  if (found === undefined) throw new Error(`the page has no match for ${pattern}`);
  return found;
}

/** Creates a project that links to this checkout. The tests in install/ cover real installations. */
function createProject(): string {
  const path = directoryForTest();
  mkdirSync(join(path, 'node_modules/.bin'), { recursive: true });
  symlinkSync(repository, join(path, 'node_modules/kimberlite'));
  symlinkSync(bin, join(path, 'node_modules/.bin/kimberlite'));
  writeFileSync(join(path, 'package.json'), '{}');
  return path;
}

/** Runs a shell command, and presses Ctrl-C if it outlives the test. npx must not download anything. */
function run(command: string, cwd: string): TestProcess {
  const unset = Object.keys(process.env).flatMap((name) => (/^(npm_|FORCE_COLOR)/i.test(name) ? [[name]] : []));
  const env = { ...Object.fromEntries(unset), npm_config_offline: 'true', npm_config_yes: 'false' };
  const shell = new TestProcess('sh', ['-c', command], { cwd, env });
  onTestFinished(async () => {
    if (shell.child.exitCode === null && shell.child.signalCode === null) shell.signalGroup('SIGINT');
    await shell.ended;
  });
  return shell;
}

function readPage(name: string, basePort: number): string {
  const page = readFileSync(join(repository, 'docs', name), 'utf8');
  return page.replace(/(?<=127\.0\.0\.1:)\d+/g, (port) => String(Number(port) - defaultBasePort + basePort));
}

/** Saves the page's files, runs its console commands and compares their output. */
async function follow(page: string, project: string): Promise<void> {
  for (const [, name = '', code = ''] of page.matchAll(/Save (?:this|it) as `(.+?)`.*?```js\n(.+?)```/gs)) {
    writeFileSync(join(project, name), code);
  }
  const steps = [...page.matchAll(/```console\n\$ (.+?)```/gs)].flatMap(([, block = '']) => block.split(/^\$ /m));
  expect(steps.length).toBeGreaterThan(1);
  for (const step of steps) {
    const [command = '', ...expected] = step.split('\n');
    const shell = run(command, project);
    const { code } = await shell.ended;
    expect(code, `${command}\n${shell.err}`).toBe(0);
    const lines = shell.out.split('\n').map((line) => line.trimEnd());
    expect(lines, command).toEqual(expected);
  }
}

it('runs the getting-started guide, the tutorial and the failover of the README, and gets the output that they show', async () => {
  const project = createProject();
  const basePort = await freeBasePort();
  const guide = readPage('getting-started.md', basePort);

  const start = extract(guide, /## Start a cluster\s+```sh\n([^#\n]+)/);
  const dev = run(`${start} --base-port ${basePort}`, project);
  await dev.prints(upLine);
  expect(dev.out).toContain(extract(guide, /nodes at (ws:\S+)/));

  const dashboard = await fetch(extract(guide, /dashboard is at <(.+?)>/));
  expect(await dashboard.text()).toContain('<title>Kimberlite</title>');

  await follow(guide, project);
  await follow(readPage('tutorial.md', basePort), project);
  expect(dev.err).toContain('ended by SIGKILL');
  await until('the node that the tutorial killed has recovered', async () => {
    const { replicas } = await clusterStatus([`ws://127.0.0.1:${basePort}`]);
    return replicas.filter((row) => row.reachable && row.status === 'normal').length === 3;
  });

  const drill = run(extract(readPage('../README.md', basePort), /^(npx kimberlite drill kill-primary .+)$/m), project);
  await drill.ended;
  expect(drill.out, drill.err).toContain('kill-primary: PASS');
});
