#!/usr/bin/env node
// Committed, not built: a package manager links a bin only when its target exists at install time, and an
// unlinked `npx kimberlite` would ask the registry for a stranger's package.
import { existsSync } from 'node:fs';

if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(
    `Kimberlite needs Node 26 or later; this is ${process.versions.node} (${process.execPath}).\n` +
      'Install Node 26 from https://nodejs.org and run the same command again.\n',
  );
  process.exit(1);
}

// In order: the bundle in a checkout, the separate modules that tests patch, and the bundle in the tarball.
const entry = [
  '../dist/bundle/index.js',
  '../dist/index.js',
  '../../../dist/node_modules/@kimberlite/cli/dist/bundle/index.js',
]
  .map((path) => new URL(path, import.meta.url))
  .find((url) => existsSync(url));

if (entry === undefined) {
  process.stderr.write('kimberlite is not built yet. In the repository, run `npm run build` (or `npm start`) first.\n');
  process.exit(1);
}

const { main } = await import(entry.href);
await main(process.argv.slice(2));
