const one = { 'a.js': 'export const a = 1;' };
const stars = {
  ...one,
  'b.js': 'export const a = 2, b = 3;',
  'all.js': `export * from './a.js'; export * from './b.js';`,
};

/** Programs whose default export, or refusal, must be the same as in Node. */
export const moduleCases: Record<string, Record<string, string>> = {
  'refuses a missing name': { ...one, 'app.js': `import { b } from './a.js'; () => b;` },
  'refuses a missing default': { ...one, 'app.js': `import a from './a.js'; () => a;` },
  'refuses a missing re-export': { ...one, 'app.js': `export { b } from './a.js';` },
  'refuses a circular re-export': { 'app.js': `export { a } from './app.js';` },
  'refuses an ambiguous name': { ...stars, 'app.js': `import { a } from './all.js'; () => a;` },
  'refuses a default through a star': {
    'a.js': 'export default 1',
    'b.js': `export * from './a.js'`,
    'app.js': `import a from './b.js'; () => a;`,
  },
  'refuses a missing name of a package': { 'app.js': `import { m } from 'counter'; () => m;` },
  'refuses a missing default of a package': { 'app.js': `import m from 'counter'; () => m;` },
  'refuses a missing name of CommonJS': {
    'a.cjs': 'exports.a = 1',
    'app.js': `import { valueOf } from './a.cjs'; () => valueOf;`,
  },
  'refuses a missing name whose test is of another variable': {
    ...one,
    'app.js': `import { b } from './a.js'; (b) => b ?? 1; () => 1 ?? b;`,
  },
  'refuses a missing name in a cycle': {
    'a.js': `import { m } from './app.js'; () => m;`,
    'app.js': `import './a.js'; export * from 'counter';`,
  },
  'refuses a member of a constant before its initialization': {
    'a.js': `import { limit } from './app.js'; export const copy = limit.max;`,
    'app.js': `import './a.js'; export const limit = 1;`,
  },
  'refuses an assignment to an import': { ...one, 'app.js': `import { a } from './a.js'; a = 2;` },
  'refuses an assignment to a namespace': { ...one, 'app.js': `import * as all from './a.js'; all.b = 2;` },
  'refuses a repeated export': { 'app.js': 'export default 1; export default 2;' },
  'a namespace': {
    ...stars,
    'app.js': `import * as all from './all.js'; import { named } from './app.js'; export * as named from './all.js';
      export default [Object.keys(all), typeof all.toString, all === named, all === await import('./all.js')];`,
  },
  'one variable through two stars, and an own name over a star': {
    ...stars,
    'b.js': `import { a } from './a.js'; export { a }; export const b = 2;`,
    'c.js': `export * from './all.js'; const own = 3; export { own as b, own as 'b c' };`,
    'app.js': `import { a, b, 'b c' as c } from './c.js'; export default [a, b, c];`,
  },
  'live bindings': {
    'a.js': 'export let a = 0, [b] = [0], c; export function set(d) { [a] = [1]; ({ b } = { b: 2 }); for (c of [d]); }',
    'app.js': `import * as all from './a.js'; import { n, add } from 'counter'; all.set(3); add();
      export default [all.a, all.b, all.c, n, Object.keys(all)];`,
  },
  'a default that is a copy': {
    'a.js': 'export let a = 1; export const set = () => a++;',
    'b.js': `import { a } from './a.js'; export default a`,
    'app.js': `import b from './b.js'; import { set } from './a.js'; set(); export default b;`,
  },
  'hoisting in a cycle': {
    'a.js': `export { b } from './b.js'; export default function /* ( */ () { return 1 } export function two() { return 2 }`,
    'b.js': `import one, { two } from './a.js'; export const b = [one(), one.name, two()];`,
    'app.js': `export { b as default } from './a.js';`,
  },
  'names of functions and classes': {
    'a.js': 'export const named = () => {}; export default class {}\n[1].length',
    'b.js': 'export default(() => {})',
    'app.js': `import a, { named } from './a.js'; import b from './b.js'; export default [a.name, named.name, b.name];`,
  },
  'calls, scopes and missing semicolons': {
    'a.js': 'export function self() { return typeof this } export class A { n = 1 } export const a = 1;',
    'app.js': `const exports = []
      import { self, A, a } from './a.js'
      [0].length
      self()
      a: for (const a of [2]) { exports.push(a); break a }
      const { b = a, [a]: c } = [0, 3]
      export default [self(), self\`\`, self?.(), new A().n, { a }, exports, b, c, (function a() { return typeof a })(),
        ((x = a) => { var a = 4; return [x, a] })(), new (class extends A { a = a })().a, typeof this]`,
  },
  'concurrent imports': {
    'a.js': 'await new Promise(setImmediate); export const a = 1;',
    'b.js': `import { a } from './a.js'; export const b = a;`,
    'app.js': `export default await Promise.all(['a', 'a', 'b'].map(async (name) => (await import('./' + name + '.js'))[name]));`,
  },
  'an import that is not awaited': {
    'a.js': `export const later = import('./app.js').then(({ n }) => n);`,
    'app.js': `export { later as default } from './a.js'; await new Promise(setImmediate); export const n = 1;`,
  },
  'a failed import, twice': {
    'a.js': `throw new Error('no');`,
    'app.js': `const load = (path) => import(path).catch((error) => error.code ?? error.message);
      export default [await load('./a.js'), await load('./a.js'), await load('./gone.js')];`,
  },
  'a failed require, twice': {
    'a.cjs': `exports.a = 1; throw new Error('no');`,
    'b.cjs': `module.exports = ['./a.cjs', './a.cjs', './gone'].map((path) => { try { return require(path) } catch (e) { return e.code ?? e.message } });`,
    'app.js': `export { default } from './b.cjs';`,
  },
  'CommonJS names and defaults': {
    'a.cjs': 'exports.__esModule = true; exports.a = 1; if (false) exports.b = 2;',
    'app.js': `import all, { a, b } from './a.cjs'; export default [all.a, a, typeof b];`,
  },
  'one instance for a path and its URL': {
    'a.js': 'export const a = {};',
    'app.js': `import { a } from './a.js'; export default a === (await import(import.meta.resolve('./a.js'))).a;`,
  },
};
