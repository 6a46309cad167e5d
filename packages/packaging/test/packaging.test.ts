import { lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { undoGlobalLink } from '../src/global-link.ts';
import { completeLicences } from '../src/licences.ts';
import { writeManifest } from '../src/manifest.ts';
import { vendor } from '../src/vendor.ts';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'kimberlite-packaging-'));
});
afterEach(() => rmSync(root, { recursive: true }));

/** Writes a package that exports its version, followed by the exports of its dependencies. */
function put(path: string, version: string, ...needs: string[]): void {
  const directory = join(root, path.replaceAll('/', '/node_modules/'));
  mkdirSync(directory, { recursive: true });
  const dependencies = Object.fromEntries(needs.map((name) => [name, '*']));
  writeManifest(directory, { name: basename(path), version, dependencies });
  const imports = needs.map((name) => `require('${name}')`);
  writeFileSync(join(directory, 'index.js'), `module.exports = ['${version}', ${imports}];`);
}

test('each vendored package loads the versions it was installed with', () => {
  put('app', 'app', 'a', 'b', 'c');
  put('app/a', 'a1', 'b', 'c');
  put('app/b', 'b1');
  put('app/c', 'c1');
  put('app/a/b', 'b2', 'c');
  put('app/a/c', 'c2');
  vendor([join(root, 'app')], join(root, 'out'));
  const loaded = createRequire(join(root, 'out/main.js'))('app');
  expect(loaded).toEqual(['app', ['a1', ['b2', ['c2']], ['c2']], ['b1'], ['c1']]);
});

test('the output of a deleted source file is left out, and bundles are kept', () => {
  const own = join(root, 'own');
  for (const directory of ['src', 'dist']) mkdirSync(join(own, directory), { recursive: true });
  writeManifest(own, { name: '@kimberlite/own', version: '1' });
  const kept = ['bundle.js', 'kept.d.ts', 'kept.js', 'kept.js.map'];
  for (const file of [...kept, 'gone.d.ts', 'gone.d.ts.map', 'gone.js']) writeFileSync(join(own, 'dist', file), '');
  writeFileSync(join(own, 'src/kept.ts'), '');
  vendor([own], join(root, 'out'));
  expect(readdirSync(join(root, 'out/node_modules/@kimberlite/own/dist')).sort()).toEqual(kept);
});

test('a missing dependency stops the packaging', () => {
  put('app', 'app', 'absent');
  expect(() => vendor([join(root, 'app')], join(root, 'out'))).toThrow('needs absent');
});

test('a library gets the text of its licence from its README, and stops the packaging if it has none', () => {
  put('app', 'app');
  const copies = vendor([join(root, 'app')], join(root, 'out'));
  writeFileSync(join(root, 'app/README.md'), 'Licence: MIT');
  expect(() => completeLicences(root, copies)).toThrow('app lacks the text of its licence');
  writeFileSync(join(root, 'app/README.md'), 'Permission is hereby granted, free of charge, to any person');
  completeLicences(root, copies);
  expect(readdirSync(join(root, 'out/node_modules/app'))).toContain('LICENSE');
});

test('only the global link to the clone of a git install is undone', () => {
  const [clone, link] = [join(root, 'clone'), join(root, 'lib/node_modules/kimberlite')];
  mkdirSync(clone);
  mkdirSync(join(link, '..'), { recursive: true });
  symlinkSync(clone, link);
  const gitInstall = { npm_config_global_prefix: root, _PACOTE_NO_PREPARE_: 'git+file:///kimberlite' };
  undoGlobalLink(clone, { npm_config_global_prefix: root });
  undoGlobalLink(root, gitInstall);
  expect(lstatSync(link).isSymbolicLink()).toBe(true);
  undoGlobalLink(clone, gitInstall);
  expect(lstatSync(link).isDirectory()).toBe(true);
});
