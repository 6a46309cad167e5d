import { copyFileSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { explainProblems, loadConfig } from '@kimberlite/node';
import { build } from 'esbuild';
import { expect } from 'vitest';
import { cliInProcess } from '../../support/cli.ts';
import { clusterForTest } from '../../support/cluster.ts';
import { linkLibraries } from '../../support/example-libraries.ts';
import { directoryForTest, repository } from '../../support/files.ts';
import { createLayout, formatSmall, planNode, serve, type Settings } from '../../support/nodes.ts';
import { freeBasePort } from '../../support/ports.ts';
import { startProcess } from '../../support/process.ts';
import type { Scenario } from './scenario.ts';

/** Texts by path. */
export type Files = Readonly<Record<string, string>>;

type Run = Pick<Scenario, 'cluster' | 'module' | 'prints'>;

function writeFiles(directory: string, files: Files): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
}

/** A directory with these files, in which the current build is installed. */
export function createProject(files: Files): string {
  const directory = directoryForTest();
  writeFiles(directory, { 'package.json': '{"type":"module"}', ...files });
  mkdirSync(join(directory, 'node_modules'));
  symlinkSync(repository, join(directory, 'node_modules/kimberlite'));
  return directory;
}

/**
 * Expects the project of these files, which include a `tsconfig.json`, to compile. Errors that match `allowed` do not
 * count.
 */
export async function expectCompiles(files: Files, allowed?: RegExp): Promise<void> {
  // The starter's own project gets this from Vite.
  const vite = 'interface ImportMeta { readonly env: Record<string, string | undefined> }';
  const cwd = createProject({ 'vite.d.ts': vite, ...files });
  linkLibraries(cwd);
  const compiler = startProcess(process.execPath, [join(repository, 'node_modules/typescript/bin/tsc')], { cwd });
  const { code } = await compiler.ended;
  const errors = compiler.out.split(/^(?=\S)/m).filter((error) => !allowed?.test(error));
  expect(errors.join('') + compiler.err).toBe('');
  if (compiler.out === '') expect(code).toBe(0);
}

/** Starts a node in this process, and returns its endpoint. */
export async function plainNode(directory: string, settings: Settings = {}): Promise<string> {
  const node = planNode(await createLayout(directory, 1), 0, settings);
  await formatSmall(node.config);
  await serve(node);
  return node.endpoint;
}

async function secureNodes(directory: string): Promise<string> {
  const port = String(await freeBasePort());
  const endpoint = `wss://127.0.0.1:${port}`;
  await cliInProcess(['init', '--hosts', '127.0.0.1,127.0.0.1,127.0.0.1', '--base-port', port, '--out', '.'], {
    directory,
  });
  const start = async (replica: number): Promise<void> => {
    const file = join(directory, `node-${replica}.yaml`);
    const loaded = loadConfig({ file });
    if (!loaded.ok) throw new Error(explainProblems(loaded.error));
    await formatSmall(loaded.value.config);
    await serve({ config: loaded.value.config, file, endpoint, admin: '' });
  };
  await Promise.all([0, 1, 2].map(start));
  return endpoint;
}

async function startClusterOf({ cluster, module }: Run, directory: string): Promise<string> {
  if (cluster === 'none') return '';
  if (cluster === 'secure') return secureNodes(directory);
  if (cluster === 'processes') return String((await clusterForTest()).endpoints[0]);
  return plainNode(directory, module && { [module[0]]: join(directory, module[1]) });
}

/** Runs `main.tsx` of the files against a new cluster, and checks what it prints. */
export async function runScenario(scenario: Run, files: Files): Promise<void> {
  const cwd = createProject(files);
  linkLibraries(cwd);
  const endpoint = await startClusterOf(scenario, cwd);
  for (const [name, text] of Object.entries(files))
    writeFileSync(join(cwd, name), text.replace(/wss?:\/\/[\w.-]+:\d+/g, endpoint));
  copyFileSync(new URL('prelude.ts', import.meta.url), join(cwd, 'prelude.ts'));
  await build({
    absWorkingDir: cwd,
    entryPoints: ['main.tsx'],
    inject: ['./prelude.ts'],
    outfile: 'main.js',
    bundle: true,
    packages: 'external',
    alias: { '@kimberlite/client': 'kimberlite/client' },
    platform: 'node',
    format: 'esm',
    target: 'node26',
    jsxFactory: 'element',
  });
  const env = {
    EXAMPLE_ENDPOINT: endpoint,
    EXAMPLE_LINES: String(scenario.prints.length),
    // Stands for a browser that trusts the CA.
    ...(scenario.cluster === 'secure' && { NODE_EXTRA_CA_CERTS: join(cwd, 'ca.pem') }),
  };
  const program = startProcess(process.execPath, ['main.js'], { cwd, env });
  expect((await program.ended).code, program.err + program.out).toBe(0);
  const printed = [...program.out.matchAll(/^printed (.*)$/gm)].map(([, json = '']) => JSON.parse(json));
  expect(printed).toEqual(scenario.prints);
}
