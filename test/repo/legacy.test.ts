import { expect, it } from 'vitest';
import { sourceFilesOf } from '../support/source-files.ts';

/** The files that may import from their package's `legacy` folders, which serve only earlier releases. */
const importers: Record<string, readonly string[]> = {
  wire: [
    'client/changes.ts',
    'client/commands.ts',
    'client/server-codec.ts',
    'compact/request-body.ts',
    'index.ts',
    'internal.ts',
  ],
  client: ['session/missing-feature.ts', 'session/on-refusal.ts'],
  node: [],
  backup: [],
};

const isLegacy = (path: string): boolean => path.split('/').includes('legacy');

it.each(Object.entries(importers))('%s imports legacy code only in the listed files', (name, listed) => {
  const found = sourceFilesOf(name).filter(({ path, imports }) => !isLegacy(path) && imports.some(isLegacy));
  expect(new Set(found.map(({ path }) => path))).toEqual(new Set(listed));
});
