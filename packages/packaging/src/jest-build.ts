import { mkdirSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { build, transform } from 'esbuild';
import { originalUrls } from './bundle.ts';

// Jest loads modules itself, into a realm of its own for each test file, and by default it cannot load ES modules.
// Loading the ordinary build outside that realm would not do: its Dates and arrays would not be the test's, and actions
// would not see the test's mocks. So the entry points are built once more, as CommonJS.

const external = [
  // Optional native add-ons, which ws does without, and the application's own React.
  ...['bufferutil', 'utf-8-validate', 'react'],
  // Large libraries that are loaded on demand, for features that `startDatabase` does not offer.
  ...['@aws-sdk/*', '@smithy/*', '@peculiar/x509', 'reflect-metadata'],
];

const testEitherRealm = (text: string): string =>
  text.replaceAll(/\binstanceof (Date|Error|Map|Set)\b/g, 'instanceof eitherRealm.$1');

/** Writes `jest-NAME.cjs` for each entry point. They share their modules, as those of the ordinary build do. */
export async function buildForJest(
  repository: string,
  entryPoints: Readonly<Record<string, string>>,
  outdir: string,
): Promise<void> {
  // esbuild splits only ES modules into shared chunks, so each chunk is converted afterwards.
  const { outputFiles } = await build({
    absWorkingDir: repository,
    entryPoints,
    outdir,
    entryNames: 'jest-[name]',
    chunkNames: 'jest-chunk-[hash]',
    outExtension: { '.js': '.cjs' },
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    external,
    inject: [fileURLToPath(new URL('./jest-globals.js', import.meta.url))],
    plugins: [originalUrls(repository, outdir, testEitherRealm)],
    write: false,
  });
  mkdirSync(outdir, { recursive: true });
  for (const { path, text } of outputFiles) {
    const { code } = await transform(text, {
      format: 'cjs',
      platform: 'node',
      supported: { 'dynamic-import': false },
      define: { 'import.meta.url': 'ownFileUrl' },
      banner: `'use strict';\nconst ownFileUrl = require('node:url').pathToFileURL(__filename).href;`,
    });
    writeFileSync(path, code);
  }
}
