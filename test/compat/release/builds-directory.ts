import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestProject } from 'vitest/node';

declare module 'vitest' {
  interface ProvidedContext {
    releaseBuilds: string;
  }
}

/**
 * Gives all files of a run one directory for the builds of releases: RELEASE_BUILDS, which is kept, or a temporary one.
 */
export function setup(project: TestProject): () => void {
  const kept = process.env['RELEASE_BUILDS'];
  const directory = kept ?? mkdtempSync(join(tmpdir(), 'kimberlite-releases-'));
  project.provide('releaseBuilds', directory);
  return () => {
    if (kept === undefined) rmSync(directory, { recursive: true, force: true });
  };
}
