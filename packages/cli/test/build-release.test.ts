import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { loadModule } from '@kimberlite/node';
import { expect, onTestFinished, test } from 'vitest';
import { moduleOf, ReleaseFiles } from '../../app-runtime/src/releases/release-files.ts';
import { buildRelease } from '../src/deploy/build-release.ts';

function directoryWith(files: Record<string, string>): string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'kimberlite-release-')));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  return directory;
}

const build = (directory: string, include: string[] = []) =>
  buildRelease({
    directory,
    module: join(directory, 'app.ts'),
    site: join(directory, 'site'),
    include: include.map((name) => join(directory, name)),
    external: ['named'],
  });

const project = {
  'app.ts': `
    import { readFileSync } from 'node:fs';
    import transpiled, { count } from 'transpiled';
    import { fromNative, optional } from 'modern';
    import named from 'named';
    import type { Absent } from 'only-types';
    import old from './old.cjs';
    import data from './data.json' with { type: 'json' };
    export { Shape } from './lazy.js';
    const language = 'de';
    export const values = [transpiled.default, count(), old, data, fromNative, await optional(), named, (await import('./lazy')).lazy,
      (await import(\`./texts/\${language}.js\`)).default, readFileSync(new URL('mail/a.txt', import.meta.url), 'utf8')];`,
  'lazy.ts': 'export type Shape = 1; export const lazy: string = "lazy";',
  'texts/de.js': 'export default "hallo";',
  'old.cjs': "module.exports = require('transpiled').count();",
  'data.json': '"json"',
  'mail/a.txt': 'mail',
  'site/.env': 'SECRET=1',
  'site/.well-known/empty': '',
  'node_modules/transpiled/index.js':
    "let n = 0; exports.__esModule = true; exports.default = 'inner'; exports.count = () => ++n;",
  'node_modules/modern/package.json': '{ "type": "module", "exports": { "import": "./main.js" } }',
  'node_modules/modern/main.js':
    "export { default as fromNative } from 'native'; export const optional = () => import('absent').catch(() => import.meta.url.slice(0, 4));",
  'node_modules/native/binding.gyp': '',
  'node_modules/native/index.js': "module.exports = 'local';",
};

test('a release runs without its project, and takes native packages from the host', async () => {
  const { id, chunks, onHosts } = await build(directoryWith(project), ['mail']);
  expect((await build(directoryWith(project), ['mail'])).id).toBe(id);
  expect(onHosts).toEqual(['named', 'native']);
  const host = directoryWith(
    Object.fromEntries(onHosts.map((name) => [`node_modules/${name}/index.js`, "module.exports = 'host';"])),
  );
  const unpacked = await new ReleaseFiles(join(host, 'releases'), async (name) => chunks.get(name)).unpack(id);
  const { path, texts } = moduleOf(unpacked);
  const { exports } = await loadModule(path, 'the module', texts);
  expect(exports['values']).toEqual(['inner', 2, 1, 'json', 'host', 'file', 'host', 'lazy', 'hallo', 'mail']);
  // The packages have kept their state.
  expect((await loadModule(path, 'the module', texts)).exports['values'].slice(1, 3)).toEqual([4, 3]);
  expect(unpacked.manifest.files.filter((file) => file.path.startsWith('site/'))).toEqual([
    { path: 'site/.well-known/empty', chunks: [] },
  ]);
});

test.each([
  [{ 'app.ts': "import './b.ts';", 'b.ts': '\nconst = 1;' }, '(b.ts:2)'],
  [{ 'app.ts': "\nimport 'absent';" }, '"absent" is neither a file nor an installed package (app.ts:2)'],
  [{ 'site/key.pem': '-----BEGIN PRIVATE KEY-----' }, 'is a private key'],
  [{ 'site/a\\b': '' }, 'some systems cannot store'],
])('%j is refused', (files, message) =>
  expect(build(directoryWith({ 'app.ts': '', 'site/index.html': '', ...files }))).rejects.toThrow(message),
);

test.each(['../app.ts', '.'])('a link from the site to %s is refused', async (target) => {
  const directory = directoryWith({ 'app.ts': '', 'site/index.html': '' });
  symlinkSync(target, join(directory, 'site/link'));
  await expect(build(directory)).rejects.toThrow('leads out of its directory');
});

test('a site that would publish the module is refused', async () => {
  const directory = directoryWith({ 'app.ts': '', 'index.html': '' });
  const whole = { directory, module: join(directory, 'app.ts'), site: directory, include: [], external: [] };
  await expect(buildRelease(whole)).rejects.toThrow('which anyone could then download');
});
