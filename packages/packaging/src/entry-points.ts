import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** The module behind each entry point, by what follows `kimberlite/`. */
export const entryPoints = {
  auth: '@kimberlite/auth',
  client: '@kimberlite/client',
  drill: '@kimberlite/client/workload',
  functions: '@kimberlite/functions',
  'functions-client': '@kimberlite/client/functions',
  machine: '@kimberlite/machine',
  'machine-client': '@kimberlite/client/machine',
  react: '@kimberlite/client/react',
  testing: '@kimberlite/testing',
} as const;

/** The entry points that the tarball has only as bundles, because they need Node's APIs. */
const onlyBundled: readonly string[] = ['auth', 'testing'];

/** The specifiers of the modules behind an entry point. */
export interface EntryTargets {
  readonly code: string;
  /** @default code */
  readonly types?: string;
  /** The entry point in the build of `jest-build.ts`. */
  readonly forJest?: string;
}

/**
 * Under Jest, loads the build for Jest, unless Jest can require ES modules and runs them without jsdom. `import` then
 * gives the ordinary build too. Jest has no export condition of its own, but each of its sandboxes has this symbol.
 * `require` is reached through `Reflect`, so that bundlers leave that build out.
 */
const jestBranch = (code: string, forJest: string): string => `function loadInJest(load) {
  try {
    if (!('document' in globalThis) && load('node:vm').SourceTextModule) return load('${code}');
  } catch (error) {
    if (error.code !== 'ERR_REQUIRE_ESM') throw error;
  }
  return load('${forJest}');
}
if (Symbol.for('jest-native-promise') in globalThis) module.exports = loadInJest(Reflect.get(module, 'require'));
else `;

/**
 * Writes an entry point as an ES module and as CommonJS, each with declarations. Both forms load the module `code`, so
 * a program that mixes `import` and `require` gets one copy. Under Jest, `require` loads `forJest` instead, if given.
 */
export function writeEntryPoint(directory: string, name: string, { code, types = code, forJest }: EntryTargets): void {
  const declarations = `export * from '${types}';\n`;
  const files = {
    js: `export * from '${code}';\n`,
    'd.ts': declarations,
    cjs: `${forJest === undefined ? '' : jestBranch(code, forJest)}module.exports = require('${code}');\n`,
    'd.cts': `// @ts-ignore Node can require an ES module, but "module": "node16" rejects it.\n${declarations}`,
  };
  mkdirSync(directory, { recursive: true });
  for (const [extension, text] of Object.entries(files)) writeFileSync(join(directory, `${name}.${extension}`), text);
}

/**
 * Replaces `directory` with the root's entry points. They resolve to the workspace until packages are vendored there.
 *
 * The root's `imports` give Node the bundle, and browsers the separate modules. Its `exports` must not make this
 * choice: a test runner may resolve them as for a browser, and the SDK would then have other classes than
 * `kimberlite/testing`. An `import` under Jest with jsdom gets the build for Jest. It is told from a bundler by the
 * conditions `browser` and `module-sync` without `module`.
 */
export function writeRootEntryPoints(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  writeEntryPoint(directory, 'better-auth', { code: './node/better-auth.js', types: '@kimberlite/better-auth' });
  for (const [name, specifier] of Object.entries(entryPoints)) {
    const forJest = `@kimberlite/cli/bundle/jest-${name}.cjs`;
    writeEntryPoint(directory, name, { code: `#entry/${name}`, types: specifier, forJest });
    const bundled = `@kimberlite/cli/bundle/${name}.js`;
    const targets = { node: bundled, browser: onlyBundled.includes(name) ? bundled : specifier, jsdom: forJest };
    for (const [platform, target] of Object.entries(targets)) {
      mkdirSync(join(directory, platform), { recursive: true });
      writeFileSync(join(directory, platform, `${name}.js`), `export * from '${target}';\n`);
    }
  }
}
