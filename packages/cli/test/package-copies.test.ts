import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { releaseBytesMax } from '@kimberlite/node';
import { expect, onTestFinished, test } from 'vitest';
import { Lifetime } from '../../app-runtime/src/containment/lifetime.ts';
import { loadModule } from '../../app-runtime/src/modules/load-module.ts';
import { moduleOf, ReleaseFiles } from '../../app-runtime/src/releases/release-files.ts';
import { buildRelease } from '../src/deploy/build-release.ts';

/** A text that starts with `->` makes a link. */
function directoryWith(files: Record<string, string>): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'kimberlite-copies-')));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    const path = join(directory, name);
    mkdirSync(dirname(path), { recursive: true });
    if (text.startsWith('->')) symlinkSync(join(directory, text.slice(2)), path);
    else writeFileSync(path, text);
  }
  return directory;
}

const projectWith = (files: Record<string, string>): string =>
  directoryWith({ 'app.ts': "export { default as read } from 'reader';", ...files });

const build = (directory: string, ...include: string[]) =>
  buildRelease({
    directory,
    module: join(directory, 'app.ts'),
    site: undefined,
    include: include.map((name) => join(directory, name)),
    external: [],
  });

type Built = Awaited<ReturnType<typeof build>>;

function newHost() {
  const [directory, stored] = [directoryWith({}), new Map<string, Uint8Array>()];
  const files = new ReleaseFiles(directory, async (name) => stored.get(name));
  const load = async ({ id, chunks }: Built, lifetime?: Lifetime) => {
    for (const [name, data] of chunks) stored.set(name, data);
    const { path, texts } = moduleOf(await files.unpack(id));
    return (await loadModule(path, 'the module', texts, lifetime)).exports['read'];
  };
  return { directory, files, load };
}

const readOnHost = async (release: Built): Promise<unknown> => (await newHost().load(release))();
const textOf = ({ chunks }: Built): string => Buffer.concat([...chunks.values()]).toString();
const reading = (path: string): string => `module.exports = () => require('fs').readFileSync(${path}, 'utf8');`;
const fontReader = reading("__dirname + '/font.txt'");

test.each([
  ['main.js', fontReader],
  ['main.js', "const font = require('fonts'); module.exports = () => __dirname && font;"],
  ['main.js', `#!/usr/bin/env node\n${reading("require.resolve('./font.txt')")}`],
  ['main.js', reading("require('./lib/place') + '/../font.txt'")],
  ['main.js', "module.exports = (name = './lazy.js') => require(name);"],
  ['main.js', "module.exports = async (name = 'fonts') => (await import(name)).default;"],
  [
    'main.mjs',
    "import fs from 'fs'; export default () => fs.readFileSync(new URL('font.txt', import.meta.url), 'utf8');",
  ],
  [
    'main.mjs',
    "import fs from 'fs'; export default () => fs.readFileSync(new URL(import.meta.resolve('./font.txt')), 'utf8');",
  ],
  [
    'main.mjs',
    "import m from 'module'; const require = m.createRequire(import.meta.url); export default () => require('./lazy');",
  ],
])('a package finds its files: %s with %s', async (main, code) => {
  // As pnpm installs them, with two versions of one package.
  const at = (store: string, name = store): string => `node_modules/.pnpm/${store}/node_modules/${name}`;
  const files = {
    'node_modules/reader': `->${at('reader')}`,
    [`${at('reader')}/package.json`]: JSON.stringify({ main, dependencies: { fonts: '2' } }),
    [`${at('reader')}/${main}`]: code,
    [`${at('reader')}/font.txt`]: 'serif',
    [`${at('reader')}/lib/place.js`]: 'module.exports = __dirname;',
    [`${at('reader')}/lazy.js`]: "module.exports = require('fonts');",
    [at('reader', 'fonts')]: `->${at('fonts')}`,
    [`${at('fonts')}/package.json`]: '{ "dependencies": { "fonts": "1" } }',
    [`${at('fonts')}/index.js`]: "module.exports = 'se' + require('fonts');",
    [`${at('fonts')}/node_modules/fonts/package.json`]: '{}',
    [`${at('fonts')}/node_modules/fonts/index.js`]: "module.exports = 'rif';",
  };
  const release = await build(projectWith(files));
  expect([await readOnHost(release), release.notes]).toEqual(['serif', []]);
  expect((await build(projectWith(files))).id).toBe(release.id);
});

test('packages that read no files are only bundled', async () => {
  const project = projectWith({
    'node_modules/reader/package.json': '{ "type": "module", "main": "a.js", "dependencies": { "fonts": "1" } }',
    'node_modules/reader/a.js':
      "import f from 'fonts'; export default (name) => [f, 'fonts', '__dirname', import.meta.env, import(name)];",
    'node_modules/fonts/package.json': '{}',
    'node_modules/fonts/index.js': "exports.amd = (done) => require(['other'], done);",
  });
  expect(textOf(await build(project))).not.toContain('bundled-packages/');
});

test("a package cannot bring the project's secrets into the release", async () => {
  const paths = ["__dirname + '/../../.env'", "process.cwd() + '/keys.json'", "__dirname + '/link.json'"];
  const project = projectWith({
    '.env': 'SECRET',
    'keys.json': '"SECRET"',
    'node_modules/reader/index.js': [...paths.map(reading), fontReader].join('\n'),
    'node_modules/reader/font.txt': 'serif',
    'node_modules/reader/.npmrc': 'SECRET',
    'node_modules/reader/key.pem': '-----BEGIN PRIVATE KEY-----SECRET',
    'node_modules/reader/link.json': '->keys.json',
    'node_modules/reader/project': '->.',
  });
  const release = await build(project);
  expect(await readOnHost(release)).toBe('serif');
  expect(textOf(release)).not.toContain('SECRET');
});

test("a workspace's package is named, and gets only the files of --include", async () => {
  const project = projectWith({
    'node_modules/reader': '->libs/reader',
    'libs/reader/package.json': '{ "name": "reader" }',
    'libs/reader/index.js': fontReader,
    'libs/reader/font.txt': 'serif',
    'libs/reader/keys.json': '"SECRET"',
  });
  const [bare, included] = [await build(project), await build(project, 'libs/reader/font.txt')];
  expect(bare.notes.join()).toMatch(/local package reader .* libs\/reader in --include/);
  expect([await readOnHost(included), included.notes]).toEqual(['serif', []]);
  expect(textOf(bare) + textOf(included)).not.toContain('SECRET');
});

test('a package with a program, or too large for a release, is named with the remedy', async () => {
  const project = projectWith({ 'node_modules/reader/index.js': fontReader, 'node_modules/reader/tool': '\x7fELF' });
  expect((await build(project)).notes.join()).toMatch(/reader has native programs.* --external reader/);
  truncateSync(join(project, 'node_modules/reader/tool'), releaseBytesMax);
  expect((await build(project)).notes.join()).toMatch(/do not fit the release.* --external reader/);
});

test('packages that releases share keep their files, until those change', async () => {
  const host = newHost();
  let previous: Lifetime | undefined;
  const deploy = async (version: number, font: string) => {
    const app = `export { default as read } from 'reader'; // ${version}`;
    const files = { 'app.ts': app, 'node_modules/reader/index.js': fontReader, 'node_modules/reader/font.txt': font };
    const [release, lifetime] = [await build(projectWith(files)), new Lifetime()];
    const read = await host.load(release, lifetime);
    previous?.end();
    previous = lifetime;
    await host.files.removeOthers([release.id]);
    expect(read()).toBe(font);
    return read;
  };
  expect(await deploy(1, 'serif')).toBe(await deploy(2, 'serif'));
  await deploy(3, 'sans');
  expect(readdirSync(host.directory)).toHaveLength(1);
});
