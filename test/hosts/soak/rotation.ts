import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { isDiverged, SeenHashes } from '../../../packages/drill/src/hashes.ts';
import type { Application } from '../../e2e/application/application.ts';
import { until } from '../../support/wait.ts';
import { caughtUp, statusOf } from '../access.ts';
import type { TestHost } from '../lab/host.ts';
import type { Lab } from '../lab/lab.ts';
import type { Report } from './report.ts';
import { survivor } from './resources.ts';
import type { User } from './user.ts';

export const cluster = ['--cluster', 'cluster'];

export interface Stage {
  readonly lab: Lab;
  readonly app: Application;
  readonly report: Report;
  readonly users: readonly User[];
}

const faults = {
  async kill(host: TestHost, outageMs: number): Promise<void> {
    // systemd restarts the node.
    await host.run('systemctl kill --signal=KILL --kill-who=main kimberlite');
    await sleep(outageMs);
  },
  async power(host: TestHost, outageMs: number): Promise<void> {
    await host.powerOff();
    await sleep(outageMs);
    await host.boot();
  },
  async link(host: TestHost, outageMs: number): Promise<void> {
    await host.setLink('down');
    await sleep(outageMs);
    await host.setLink('up');
  },
};

/** Waits until all replicas have hashed one op, no earlier than the newest that any has hashed now. */
export async function compareHashes({ lab, report }: Stage): Promise<void> {
  const seen = new SeenHashes(Math.max(...(await statusOf(lab)).replicas.map((row) => row.stateHashOp ?? 0)));
  const compare = async (): Promise<number | undefined> => {
    const found = seen.add((await statusOf(lab)).replicas.filter(({ stateHash }) => stateHash));
    if (found && isDiverged(found)) report.problem('data', `the states differ: ${JSON.stringify(found)}`);
    return found?.hashes.length;
  };
  await expect.poll(compare, { timeout: 60_000, interval: 1000 }).toBe(3);
}

/** The deploys and faults, which repeat in a fixed order so that each quarter of the soak has the same ones. */
export class Rotation {
  private readonly stage: Stage;
  private readonly outageMs: number;
  /** The versions that rollbacks return to, followed by the one in force. */
  private readonly versions = [1];
  private newestVersion = 1;
  private taken = 0;
  /** Each step's name, the replica that is made primary before it, and what it does. */
  private readonly steps: readonly (readonly [string, number, () => Promise<void>])[] = [
    ['deploy', survivor, () => this.deploy()],
    ['kill the primary', 1, () => this.inject('kill', 1)],
    ['roll back', survivor, () => this.rollBack()],
    ['power off the primary', 2, () => this.inject('power', 2)],
    ['unplug the primary', survivor, () => this.inject('link', survivor)],
    ['deploy', survivor, () => this.deploy()],
    ['power off a backup', survivor, () => this.inject('power', 1)],
    ['deploy', survivor, () => this.deploy()],
    ['kill a backup', survivor, () => this.inject('kill', 2)],
    ['unplug a backup', survivor, () => this.inject('link', 1)],
  ];

  constructor(stage: Stage, outageMs: number) {
    this.stage = stage;
    this.outageMs = outageMs;
  }

  async next(): Promise<void> {
    const { lab, report } = this.stage;
    const [name, primary, run] = this.steps[this.taken++ % this.steps.length];
    report.log(`step ${this.taken}: ${name}`);
    if ((await statusOf(lab).catch(() => null))?.primary !== primary)
      await report.step('transfer', () => lab.kimberlite('transfer', '--to', `${primary}`, ...cluster));
    await report.step(name, run);
    await report.step('compare hashes', () => compareHashes(this.stage));
    report.log(`${report.problems.size} problems so far; ${JSON.stringify(report.counts)}`);
  }

  private inject(fault: keyof typeof faults, replica: number): Promise<void> {
    const { lab, report } = this.stage;
    return report.excusing(async () => {
      await faults[fault](lab.host(`db-${replica}`), this.outageMs);
      await caughtUp(lab, 3);
    });
  }

  /** Each release has new code, and the second also renames a column. */
  private async deploy(): Promise<void> {
    const { app, lab } = this.stage;
    this.newestVersion += 1;
    if (this.newestVersion === 2) app.renameColumn();
    else app.edit('server/app.ts', /Version \d+/g, `Version ${this.newestVersion}`);
    await lab.kimberlite('deploy', ...cluster);
    this.versions.push(this.newestVersion);
    await this.versionIsShown();
  }

  private async rollBack(): Promise<void> {
    await this.stage.lab.kimberlite('deploy', '--rollback', ...cluster);
    this.versions.pop();
    await this.versionIsShown();
  }

  private versionIsShown(): Promise<void> {
    const expected = `Version ${this.versions.at(-1)}`;
    return until(`every user sees ${expected}`, () => this.stage.users.every(({ version }) => version === expected));
  }
}
