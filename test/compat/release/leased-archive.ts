import { join } from 'node:path';
import { startCli } from '../../support/cli.ts';
import type { TestProcess } from '../../support/process.ts';
import { until } from '../../support/wait.ts';
import { serveBucket } from './bucket.ts';
import type { Build } from './build.ts';
import type { Club } from './club.ts';
import type { Fixtures } from './fixtures.ts';

/** The encrypted archive of a club in the bucket `directory/bucket`, whose archivers take turns by a lease. */
export class LeasedArchive {
  private readonly club: Club;
  private readonly env: Record<string, string>;
  private readonly flags: readonly string[];

  static async serve(club: Club, fixtures: Fixtures): Promise<LeasedArchive> {
    return new LeasedArchive(club, fixtures, await serveBucket(join(club.directory, 'bucket')));
  }

  private constructor(club: Club, fixtures: Fixtures, env: Record<string, string>) {
    this.club = club;
    this.env = { ...club.env, ...env };
    this.flags = ['s3://backups/club', ...fixtures.flagsFor('encrypted')];
  }

  follow({ bin }: Build, name: string): TestProcess {
    const turns = ['--standby', '--name', name, '--takeover-after', '3s', '--spool-dir', `spool-${name}`];
    const args = ['backup', ...this.flags, '--follow', '--verify-every', '7d', ...turns, ...this.club.cluster.flags];
    return startCli(args, { bin, cwd: this.club.directory, env: this.env });
  }

  /** Waits until the archive has the node's state, and returns the report of `verify`. */
  async verifyCurrent(build: Build): Promise<string> {
    let report = '';
    await until('everything is in the bucket', async () => {
      report = await this.club.cli(build, ['verify', ...this.flags, '--json'], { env: this.env });
      return JSON.parse(report).stateHash === (await this.club.cluster.status(0))?.stateHash;
    });
    return report;
  }
}
