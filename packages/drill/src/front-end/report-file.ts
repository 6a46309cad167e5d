import { closeSync, existsSync, mkdirSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { errorMessage } from '@kimberlite/base/internal';
import { type Page, renderPage } from '../index.ts';
import { fail } from '@kimberlite/tooling';
import { hasApplication } from './application.ts';
import type { DrillEnvironment } from './environment.ts';
import { type DrillFlags, rateOf } from './flags.ts';
import { ignoresEndpoints, notTested } from './tested.ts';

/** The file of `--report`. */
export class ReportFile {
  readonly path: string;
  private readonly settings: Page['settings'];

  /**
   * Throws if the file cannot be written. An existing file keeps its contents until the first `write`. `path` and
   * `out`, the directory of `--out`, are absolute.
   */
  constructor(path: string, settings: Page['settings'], out?: string) {
    this.path = path;
    this.settings = [['Started', `${new Date().toISOString().slice(0, 19).replace('T', ' ')} UTC`], ...settings];
    try {
      // Create the --out directory now if the report goes there, because this check runs before the drill creates it.
      if (out === dirname(path)) mkdirSync(out, { recursive: true });
      const isNew = !existsSync(this.path);
      closeSync(openSync(this.path, 'a'));
      if (isNew) rmSync(this.path);
    } catch (error) {
      const fix = 'Pass --report a writable file in an existing directory.';
      throw fail('ReportNotWritable', `Cannot write the report: ${errorMessage(error)}.`, fix);
    }
  }

  /** Returns null, or why the file could not be written. It does not throw, so that the verdicts are still printed. */
  write(sections: Page['sections']): string | null {
    const page = renderPage({ settings: this.settings, sections });
    try {
      writeFileSync(this.path, page);
      return null;
    } catch (error) {
      return errorMessage(error);
    }
  }
}

export function settingsOf(environment: DrillEnvironment, scenario: string, flags: DrillFlags): Page['settings'] {
  const rate = rateOf(scenario, flags);
  const limit = hasApplication(flags)
    ? `beside ${rate} calls per second of the drill's own`
    : `limited to ${rate} calls per second`;
  const entries = [
    ['CLI version', environment.version],
    [
      'Cluster',
      flags.endpoints ?? `scratch, started by the drill${flags.secure === true ? ' with TLS and tokens' : ''}`,
    ],
    ['Not tested', ignoresEndpoints(environment, flags) ? notTested : undefined],
    ['Workload', rate === undefined ? flags.workload : `${flags.workload}, ${limit}`],
    ['Stored data (MiB)', flags.dataMib?.toString()],
    ['Cache (MiB)', flags.cacheMib?.toString()],
    ['Noise (busy tenants)', flags.noise?.toString()],
    ['Upgrade from', flags.from],
    ['Command', flags.command],
    ['Repair command', flags.repairCommand],
  ] as const;
  return entries.flatMap(([label, value]) => (value === undefined ? [] : [[label, value] as const]));
}
