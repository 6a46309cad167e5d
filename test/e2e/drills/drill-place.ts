import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { startCli } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import type { TestProcess } from '../../support/process.ts';

/** A directory in which one test runs `kimberlite drill`. */
export class DrillPlace {
  readonly path = directoryForTest();
  /** The command's TMPDIR, which shows what it leaves behind. */
  readonly temporary = join(this.path, 'tmp');

  constructor() {
    mkdirSync(this.temporary);
  }

  drill(...args: string[]): TestProcess {
    return startCli(['drill', ...args], { env: { TMPDIR: this.temporary } });
  }

  /** The running and paused processes whose command line names a file in this directory. Zombies have none. */
  nodePids(): number[] {
    return readdirSync('/proc').flatMap((name) => {
      try {
        return /^\d+$/.test(name) && readFileSync(`/proc/${name}/cmdline`, 'utf8').includes(this.path)
          ? Number(name)
          : [];
      } catch {
        return [];
      }
    });
  }
}
