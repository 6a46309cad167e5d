import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { brotliCompressSync, constants } from 'node:zlib';
import type { ProcessCluster } from '@kimberlite/drill';
import { until } from '../../support/wait.ts';
import type { Build } from './build.ts';
import { Fixtures } from './fixtures.ts';
import type { Release } from './releases.ts';

/** Runs the build of a release, and writes its fixtures. */
export class Recorder {
  readonly release: Release;
  readonly build: Build;
  readonly fixtures: Fixtures;

  constructor(release: Release, build: Build) {
    this.release = release;
    this.build = build;
    this.fixtures = new Fixtures(release);
  }

  write(name: string, text: string): void {
    const params = { [constants.BROTLI_PARAM_QUALITY]: 9, [constants.BROTLI_PARAM_LGWIN]: 24 };
    writeFileSync(this.fixtures.path(name), name.endsWith('.br') ? brotliCompressSync(text, { params }) : text);
  }

  writeLines(name: string, lines: readonly string[]): void {
    this.write(name, `${lines.join('\n')}\n`);
  }

  cli(...args: string[]): string {
    return execFileSync(process.execPath, [this.build.bin, ...args], { encoding: 'utf8' });
  }

  async start(node: ProcessCluster): Promise<void> {
    node.startAll();
    await node.converged();
    await until(
      'the version is in force',
      async () => (await node.status(0))?.versionInForce === this.release.protocol,
    );
  }

  async checkpoint(node: ProcessCluster): Promise<void> {
    const [{ op }] = JSON.parse(this.cli('exec', '{"type":"Checkpoint"}', '--json', ...node.flags));
    await until('the checkpoint is durable', async () => (await node.status(0))?.checkpoint === op);
  }
}
