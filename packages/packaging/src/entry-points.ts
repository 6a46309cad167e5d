import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const reexport = "export * from '@kimberlite/client';\n";

/** `import` and `require` load the same module, so `instanceof KimberliteError` holds across both. */
const files = {
  'client.js': reexport,
  'client.d.ts': reexport,
  'client.cjs': "module.exports = require('@kimberlite/client');\n",
  'client.d.cts': `// @ts-ignore Node 20.19 can require an ES module, but "module": "node16" rejects it.\n${reexport}`,
  // Without a manifest here, the import above would resolve to the enclosing package of the same name.
  'package.json': '{ "type": "module" }\n',
};

/** Replaces `directory` with the SDK's entry points. They resolve to the workspace until packages are vendored there. */
export function writeEntryPoints(directory: string): void {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
}
