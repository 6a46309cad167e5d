import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { linkLibraries } from '../../support/example-libraries.ts';
import { temporaryDirectory } from '../../support/files.ts';
import { installTarball, packTimeoutMs, type tarballs } from './packed.ts';
import { Project } from './project.ts';

/** A project for the tests of the calling file, in which only this tarball is installed. */
export function installedProject(name: keyof typeof tarballs = 'full'): Project {
  const directory = temporaryDirectory({ onDisk: true });
  const project = new Project(join(directory.path, name));
  beforeAll(() => installTarball(project, name), packTimeoutMs);
  afterAll(async () => {
    await project.stop();
    directory.remove();
  });
  return project;
}

/** Like `installedProject`, with the package's examples in `examples`, and their libraries. */
export function projectWithExamples(): Project {
  const project = installedProject();
  beforeAll(() => {
    const shipped = join(project.path, 'node_modules/kimberlite/docs/examples');
    cpSync(shipped, join(project.path, 'examples'), { recursive: true });
    linkLibraries(project.path);
  });
  return project;
}
