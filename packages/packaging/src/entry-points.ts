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

/**
 * Writes an entry point as an ES module and as CommonJS, each with declarations. Both forms load the module `code`, so
 * `instanceof KimberliteError` holds across `import` and `require`.
 */
export function writeEntryPoint(directory: string, name: string, code: string, types: string = code): void {
  const declarations = `export * from '${types}';\n`;
  const files = {
    js: `export * from '${code}';\n`,
    'd.ts': declarations,
    cjs: `module.exports = require('${code}');\n`,
    'd.cts': `// @ts-ignore Node 20.19 can require an ES module, but "module": "node16" rejects it.\n${declarations}`,
  };
  mkdirSync(directory, { recursive: true });
  for (const [extension, text] of Object.entries(files)) writeFileSync(join(directory, `${name}.${extension}`), text);
}

/**
 * Replaces `directory` with the root's entry points. They resolve to the workspace until packages are vendored there.
 *
 * The root's `imports` give Node the bundle, and browsers the separate modules. Its `exports` must not make this
 * choice: a test runner may resolve them as for a browser, and the SDK would then have other classes than
 * `kimberlite/testing`.
 */
export function writeRootEntryPoints(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  writeEntryPoint(directory, 'better-auth', './node/better-auth.js', '@kimberlite/better-auth');
  for (const [name, specifier] of Object.entries(entryPoints)) {
    writeEntryPoint(directory, name, `#entry/${name}`, specifier);
    const bundled = `@kimberlite/cli/bundle/${name}.js`;
    const targets = { node: bundled, browser: onlyBundled.includes(name) ? bundled : specifier };
    for (const [platform, target] of Object.entries(targets)) {
      mkdirSync(join(directory, platform), { recursive: true });
      writeFileSync(join(directory, platform, `${name}.js`), `export * from '${target}';\n`);
    }
  }
}
