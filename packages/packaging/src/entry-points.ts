import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Entry points that are not named after their package. */
const modules: Readonly<Record<string, string>> = {
  'functions-client': 'client/functions',
  'machine-client': 'client/machine',
};

/** By extension. `import` and `require` load the same module, so `instanceof KimberliteError` holds across both. */
function filesOf(name: string): Readonly<Record<string, string>> {
  const specifier = `@kimberlite/${modules[name] ?? name}`;
  const reexport = `export * from '${specifier}';\n`;
  return {
    js: reexport,
    'd.ts': reexport,
    cjs: `module.exports = require('${specifier}');\n`,
    'd.cts': `// @ts-ignore Node 20.19 can require an ES module, but "module": "node16" rejects it.\n${reexport}`,
  };
}

/** Replaces `directory` with entry points for these packages. They resolve to the workspace until packages are vendored there. */
export function writeEntryPoints(directory: string, names: readonly string[]): void {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  // Without a manifest here, an import would resolve to the enclosing package of the same name.
  writeFileSync(join(directory, 'package.json'), '{ "type": "module" }\n');
  for (const name of names) {
    for (const [extension, text] of Object.entries(filesOf(name)))
      writeFileSync(join(directory, `${name}.${extension}`), text);
  }
}
