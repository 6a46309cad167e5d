// Runs a test file as Jest with jsdom does, which CI cannot install: in a new realm that lacks most of Node's globals,
// with a `require` that loads only CommonJS, and without `import()`. Prints the name of each test that passes.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { createRequire, isBuiltin } from 'node:module';
import { dirname, resolve } from 'node:path';
import vm from 'node:vm';

const tests = new Map();
const context = vm.createContext({
  [Symbol.for('jest-native-promise')]: Promise,
  ...{ process, console, Buffer, AbortController, atob, btoa, clearTimeout },
  setTimeout: (...args) => Number(setTimeout(...args)),
  test: (name, run) => tests.set(name, run),
  expect: (actual) => ({
    toBe: (expected) => assert.equal(actual, expected),
    toStrictEqual: (expected) => assert.deepEqual(actual, expected),
  }),
});
vm.runInContext('globalThis.global = globalThis', context);

const modules = new Map();
function load(file) {
  if (modules.has(file)) return modules.get(file).exports;
  const find = createRequire(file).resolve;
  const module = {
    exports: {},
    require: (name) => (isBuiltin(name) ? process.getBuiltinModule(name) : load(find(name))),
  };
  modules.set(file, module);
  const names = ['module', 'exports', 'require', '__filename', '__dirname'];
  const run = vm.compileFunction(readFileSync(file, 'utf8'), names, { filename: file, parsingContext: context });
  run(module, module.exports, module.require, file, dirname(file));
  return module.exports;
}

load(resolve(process.argv[2]));
for (const [name, run] of tests) {
  await run();
  console.log(name);
}
