import { copyFileSync, cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { entryPoints, writeEntryPoint } from './entry-points.ts';
import { buildForJest } from './jest-build.ts';
import { completeLicences } from './licences.ts';
import { readManifest, writeManifest } from './manifest.ts';
import { vendor } from './vendor.ts';

/** The SDK runs no code of these packages, but its declarations refer to theirs. */
const typesOnly = /^@kimberlite\/(adapter|kernel|machine|vsr)$/;

/** Assembles the standalone `@kimberlite/client` package in `destination`, ready for `npm pack`. */
export async function writeClientPackage(repository: string, destination: string): Promise<void> {
  const source = join(repository, 'packages/client');
  const dist = join(destination, 'dist');
  const entries = (['client', 'functions-client', 'react'] as const).map((name) => [name, entryPoints[name]] as const);
  for (const [name, code] of entries) writeEntryPoint(dist, name, { code, forJest: `./jest-${name}.cjs` });
  await buildForJest(repository, Object.fromEntries(entries), dist);
  // Give dist/ its own package.json. Otherwise an import of `@kimberlite/client` from there would resolve to the
  // enclosing package, which has that name too, instead of the vendored copy.
  writeFileSync(join(dist, 'package.json'), '{ "type": "module" }\n');
  const copies = vendor([source], dist, ({ name, path }) => !typesOnly.test(name) || path.endsWith('.d.ts'));
  completeLicences(repository, copies);
  copyFileSync(join(repository, 'LICENSE'), join(destination, 'LICENSE'));
  cpSync(join(repository, 'docs'), join(destination, 'docs'), { recursive: true });
  const readme = readFileSync(join(source, 'README.md'), 'utf8');
  writeFileSync(join(destination, 'README.md'), readme.replaceAll('](../../docs/', '](docs/'));
  const { name, version, description, license, peerDependencies, peerDependenciesMeta } = readManifest(source);
  writeManifest(destination, {
    name,
    version,
    description,
    license,
    // npm would restrict a scoped package to its owners.
    publishConfig: { access: 'public' },
    type: 'module',
    engines: readManifest(repository).engines,
    peerDependencies,
    peerDependenciesMeta,
    files: ['dist', 'docs'],
    main: './dist/client.cjs',
    types: './dist/client.d.ts',
    typesVersions: { '*': { 'functions-client': ['./dist/functions-client.d.ts'], react: ['./dist/react.d.ts'] } },
    exports: {
      '.': { require: './dist/client.cjs', default: './dist/client.js' },
      './functions-client': { require: './dist/functions-client.cjs', default: './dist/functions-client.js' },
      './react': { require: './dist/react.cjs', default: './dist/react.js' },
      './package.json': './package.json',
    },
  });
}
