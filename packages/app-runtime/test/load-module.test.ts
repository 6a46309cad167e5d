import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { loadFunctions } from '../src/functions/load-functions.ts';
import { loadMachine } from '../../node/src/machine/load-machine.ts';
import { loadModule } from '../src/modules/load-module.ts';
import { nodeHasher } from '../../node-base/src/checksums.ts';
import { moduleCases } from './module-cases.ts';

function project(files: Record<string, string>): (name: string) => string {
  const directory = realpathSync(mkdtempSync(join(tmpdir(), 'kimberlite module ')));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
  return (name) => join(directory, name);
}

it('loads TypeScript with its own imports and its packages, and writes nothing', async () => {
  const at = project({
    'package.json': '{ "imports": { "#rate": "./rate.ts" } }',
    'app.ts': `#!/usr/bin/env node
      import { createRequire } from 'node:module';
      import { Shape, size } from './lib/index.js';
      import { Only } from './missing-types';
      import data from './data.json' with { type: 'json' };
      import old from './old.cjs';
      import rate from "#rate";
      import esm, { named } from 'esm-only';
      import cjs from 'cjs-only';
      export * from './lib';
      const require = createRequire(import.meta.url);
      enum Level { Low, High }
      const { late } = await import('./late.ts');
      export const base = 5;
      export default [size() as Shape<Only>, data.n, old, rate, esm, named, cjs.n, require('cjs-only').n, Level.High, late, 'import.meta'];`,
    'lib/index.ts': `import { base } from '../app'; export type Shape<T> = T; export const size = (): number => base;`,
    'rate.ts': 'export default 3 satisfies number;',
    'late.ts': 'export const late = await Promise.resolve(9);',
    'data.json': '\uFEFF{ "n": 1 }',
    'old.cjs': `module.exports = require('./older');`,
    'older.js': 'module.exports = 2;',
    'node_modules/esm-only/package.json': '{ "type": "module", "exports": { "import": "./main.js" } }',
    'node_modules/esm-only/main.js': 'export default 6; export const named = 7;',
    'node_modules/cjs-only/package.json': '{}',
    'node_modules/cjs-only/index.js': 'exports.n = 8;',
  });
  const before = readdirSync(at('.'), { recursive: true });
  const { exports } = await loadModule(at('app.ts'));
  expect(exports['default']).toEqual([5, 1, 2, 3, 6, 7, 8, 8, 1, 9, 'import.meta']);
  expect(exports['size']).toBeTypeOf('function');
  expect(readdirSync(at('.'), { recursive: true })).toEqual(before);
});

it('reloads imports, and hashes their text but not their place or line ends', async () => {
  const files = { 'app.ts': `export { n } from './n.ts';\n`, 'n.ts': 'export const n = 1;\n' };
  const at = project(files);
  const first = await loadModule(at('app.ts'));
  const elsewhere = project({ ...files, 'n.ts': 'export const n = 1;\r\n' });
  expect((await loadModule(elsewhere('app.ts'))).hash).toBe(first.hash);
  writeFileSync(at('n.ts'), 'export const n = 2;\n');
  const second = await loadModule(at('app.ts'));
  expect([first.exports['n'], second.exports['n']]).toEqual([1, 2]);
  expect(second.hash).not.toBe(first.hash);
  expect(second.files).toEqual([at('app.ts'), at('n.ts')]);
});

it('keeps the file and line in stacks and in the site of a function', async () => {
  const at = project({
    'app.ts': `import {
        defineFunctions, query, z,
      } from 'kimberlite/functions';
      interface Unused {
        n: number;
      }
      export default defineFunctions({
        where: query(z.object({}), () =>
          new Error().stack),
      });`,
  });
  const { where } = (await loadFunctions(at('app.ts'))).functions;
  expect(where?.site).toContain(`${at('app.ts')}:8:`);
  expect(where?.handler(null as never, null as never)).toContain(`${at('app.ts')}:9:`);
});

it('hashes the imports of a TypeScript machine, but only the named file of a JavaScript one, as its state marks do', async () => {
  const script = `export { default } from './held.mjs';`;
  const at = project({
    'counter.ts': `import { defineMachine, z } from 'kimberlite/machine';
      export default defineMachine({
        name: 'counter', version: 1, initial: (): number => 0, commands: { add: z.object({}) }, apply: (state) => ({ state }),
      });`,
    'app.ts': `export { default } from './counter.ts';`,
    'app.mjs': script,
    'held.mjs': 'export default globalThis.heldMachine;',
  });
  const { machine, code } = await loadMachine(at('app.ts'));
  expect([machine.name, code.module]).toEqual(['counter', (await loadModule(at('app.ts'))).hash]);
  vi.stubGlobal('heldMachine', machine);
  expect((await loadMachine(at('app.mjs'))).code.module).toBe(nodeHasher(Buffer.from(script)).slice(0, 12));
});

it.each([
  ['\nconst a = ;', /Unexpected token \(.*part\.ts:2\)$/],
  ['\nlet a; let a;', /already been declared \(.*part\.ts:2\)$/],
  ['\n\nthrow new Error("no");', /no \(.*part\.ts:3\)$/],
  ['import "./gone.ts";', /part\.ts imports "\.\/gone\.ts", which does not exist$/],
  ['import "not-installed";', /Cannot find package 'not-installed'/],
  ['', /does not export functions/],
])('explains what is wrong with %j, and names the files to watch', async (part, message) => {
  const at = project({ 'app.ts': `import './part.ts';`, 'part.ts': part });
  await expect(loadFunctions(at('app.ts'))).rejects.toMatchObject({
    message: expect.stringMatching(message),
    files: expect.arrayContaining([at('app.ts'), at('part.ts')]),
  });
});

it("gives the results and refusals of Node's own loader", async () => {
  const cases = Object.entries(moduleCases);
  const files = cases.flatMap(([, each], i) => Object.entries(each).map(([name, text]) => [`${i}/${name}`, text]));
  const at = project({
    ...Object.fromEntries(files),
    'package.json': '{ "type": "module" }',
    'node_modules/counter/package.json': '{ "type": "module", "exports": "./main.js" }',
    'node_modules/counter/main.js': 'export let n = 0; export const add = () => ++n;',
    'native.js': `const results = [];
      for (let i = 0; i < ${cases.length}; i++)
        results.push(await import('./' + i + '/app.js').then((app) => app.default, () => 'refused'));
      console.log(JSON.stringify(results));`,
  });
  const native = JSON.parse(execFileSync(process.execPath, [at('native.js')], { encoding: 'utf8' }));
  for (const [i, [name]] of cases.entries()) {
    expect.soft(native[i] === 'refused', name).toBe(name.startsWith('refuses'));
    const result = await loadModule(at(`${i}/app.js`)).then(
      ({ exports }) => exports['default'],
      () => 'refused',
    );
    expect.soft(result, name).toEqual(native[i]);
  }
});

const typed = {
  'types.ts': `export interface Shape {} export type Id = number; export default interface Main {}
    export const limit = 1; const hidden = 2; export enum Level { Low } export enum Level { High = 5 }`,
  'only-types.ts': 'export type Bare = 1;',
  'starred.ts': `export type * from './types'; export * from './only-types';`,
  'index.ts': `import Main, { Id } from './types'; import type { Bare } from './starred'; type Own = 1;
    export { Shape, limit, Level, default as Other } from './types'; export { Id, Own }; export default Main;
    export { Shape as Starred, Bare } from './starred'; export { Stats } from 'node:fs'; export { PathLike } from 'node:fs';`,
};

it('lets TypeScript import and re-export types without saying so', async () => {
  const at = project({
    ...typed,
    'app.ts': `import Main, { Shape, Id, limit, Level } from './index'; export * from './index';
      export default [limit as Id & Shape & Main, Level.High, ((Shape: Shape) => Shape)(2)];`,
  });
  const { exports } = await loadModule(at('app.ts'));
  expect([exports['default'], exports['limit'], exports['Shape']]).toEqual([[1, 5, 2], 1, undefined]);
});

it.each([
  [`import { most } from './types'; () => most;`, '"./types" does not export "most"'],
  [`import { Shape } from './index'; () => Shape;`, '"./index" does not export "Shape"'],
  [`import Main from './index'; () => Main;`, '"./index" does not export "default"'],
  [`export { hidden } from './types';`, '"./types" does not export "hidden"'],
  [`import { define } from 'kimberlite/machine'; define();`, '"kimberlite/machine" does not export "define"'],
])('refuses %s in functions and machines', async (line, problem) => {
  const at = project({ ...typed, 'app.ts': `\n${line}` });
  for (const load of [loadFunctions, loadMachine])
    await expect(load(at('app.ts'))).rejects.toThrow(`${problem} (${at('app.ts')}:2)`);
});

it('keeps the forms beyond Node that 0.3.0 loaded, and their hash', async () => {
  const files = {
    'app.ts': `import compiled from './compiled.cjs'; import { a } from './literal.cjs';
      import { n } from './data.json' assert { type: 'json' }; import assigned from './assigned.cts';
      export const early = 5; const { late } = await import('./late.ts');
      export default [compiled, a, n, assigned, late, typeof __dirname, require('./late.ts').late];`,
    'compiled.cjs': `exports.__esModule = true; exports.default = require('./one.cjs');`,
    'one.cjs': 'module.exports = 1;',
    'literal.cjs': 'module.exports = { a: 2 };',
    'data.json': '{ "n": 3 }',
    'assigned.cts': `import { a } from './literal.cjs'; import one = require('./one.cjs'); export = a * 2 * one;`,
    'late.ts': `import { early } from './app.ts'; export const late = early;`,
  };
  const { exports, hash } = await loadModule(project(files)('app.ts'));
  expect(exports['default']).toEqual([1, 2, 3, 4, 5, 'string', 5]);
  expect(hash).toBe(nodeHasher(Buffer.from(JSON.stringify(Object.values(files)))).slice(0, 12));
});

it('accepts a missing name that the module never uses, as 0.3.0 did', async () => {
  const files = { 'a.js': 'export const a = 1;', 'app.js': `import { a, gone } from './a.js'; export default a;` };
  expect((await loadModule(project(files)('app.js'))).exports['default']).toBe(1);
});

const optional = {
  'settings.json': '{ "currency": "EUR" }',
  'settings.cjs': 'exports.currency = "EUR";',
  'settings.ts': 'export const currency = "EUR";',
  'barrel.js': `export * from './settings.json';`,
};

it.each([
  ['./settings.json', '((given = 50) => given)(size)'],
  ['./barrel.js', '((given = 50) => given)(size)'],
  ['./settings.cjs', 'size ?? 50'],
  ['./settings.ts', 'size === undefined ? 50 : size'],
  ['./settings.ts', `typeof size === 'number' ? size : 50`],
  ['node:os', 'size?.() ?? 50'],
])('warns of an optional name that %s lacks in %s', async (from, use) => {
  const at = project({ ...optional, 'app.ts': `\nimport { size } from '${from}'; export default ${use};` });
  const { exports, warnings } = await loadModule(at('app.ts'));
  expect(exports['default']).toBe(50);
  expect(warnings).toEqual([`"${from}" does not export "size", so it is undefined (${at('app.ts')}:2)`]);
});

it.each([
  [`import { users } from './users.js'; export const orders = { parent: users };`, 'orders.ts:1'],
  [`import * as all from './users.js'; export const orders = { parent: all.users };`, 'users.ts'],
])('warns of the cycle in %s, and names it if the load then fails', async (orders, place) => {
  const at = project({
    'users.ts': `import { orders } from './orders.js'; export const users = { children: [orders] };`,
    'orders.ts': orders,
    'app.ts': `export { users as default } from './users.js';`,
    'fails.ts': `import { users } from './users.js'; users.children[0].parent.children;`,
  });
  const warning = `an import cycle reads "users" before its initialization, so it is undefined (${at(place)})`;
  const { exports, warnings } = await loadModule(at('app.ts'));
  expect([exports['default'], warnings]).toEqual([{ children: [{ parent: undefined }] }, [warning]]);
  await expect(loadModule(at('fails.ts'))).rejects.toThrow(warning);
});

it.each(['export const a = ;', 'export const a = (;', 'exports.a = ;'])(
  'names the line of %j in JavaScript',
  async (line) => {
    await expect(loadModule(project({ 'app.js': `\n${line}` })('app.js'))).rejects.toThrow(
      /Unexpected token.*app\.js:2\)$/,
    );
  },
);

it('resolves the paths of tsconfig.json, after installed packages', async () => {
  const at = project({
    'base.json': '{ "compilerOptions": { "paths": { "@/*": ["./none/*", "./lib/*"], "both": ["./lib/a"], } } }',
    'tsconfig.json': '// A comment.\n{ "extends": "./base.json" }',
    'server/app.ts': `import a from '@/a.js'; import same from '../lib/a'; import both from 'both';
      export default [a === same, both];`,
    'server/wrong.ts': `import '@/b';`,
    'lib/a.ts': 'export default {};',
    'node_modules/both/package.json': '{}',
    'node_modules/both/index.js': 'module.exports = "package";',
  });
  const { exports, files, texts } = await loadModule(at('server/app.ts'));
  expect(exports.default).toEqual([true, 'package']);
  expect(files).toContain(at('tsconfig.json'));
  await expect(loadModule(at('server/wrong.ts'))).rejects.toMatchObject({
    message: expect.stringContaining('@/b'),
    files: expect.arrayContaining([at('lib/b.ts')]),
  });

  rmSync(at('base.json'));
  await expect(loadModule(at('server/app.ts'))).rejects.toThrow('tsconfig.json cannot be read');
  expect((await loadModule(at('server/app.ts'), undefined, texts)).exports.default).toEqual([true, 'package']);
});

it('resolves the paths of referenced projects, and prefers the one that includes the importer', async () => {
  const config = (include, target) => JSON.stringify({ include, compilerOptions: { paths: { '@/*': [target] } } });
  const references = ['.', './missing', './tsconfig.app.json', './config'].map((path) => ({ path }));
  const at = project({
    'tsconfig.json': JSON.stringify({ files: [], references }),
    'tsconfig.app.json': config(['src'], './src/*'),
    'config/tsconfig.json': config(['../server'], '../server/*'),
    'src/a.ts': 'export default "src";',
    'server/a.ts': 'export default "server";',
    'server/app.ts': `export { default } from '@/a';`,
    'outside.ts': `export { default } from '@/a';`,
  });
  expect((await loadModule(at('server/app.ts'))).exports.default).toBe('server');
  const { exports, files } = await loadModule(at('outside.ts'));
  expect(exports.default).toBe('src');
  expect(files).toContain(at('tsconfig.app.json'));
});
