import type { HashComparison, Restored } from '@kimberlite/backup';
import { escapeControls } from '@kimberlite/base';
import type { CheckedSection } from '@kimberlite/drill/front-end';
import { reportOf } from '@kimberlite/tooling';
import { secondsText } from './seconds-text.ts';

const checkNames = [
  'restore',
  'recovery time',
  'lost writes',
  'state hash',
  'invariants',
  'up to date',
  'whole archive',
] as const;
export type CheckName = (typeof checkNames)[number];
type Check = CheckedSection['checks'][number] & { readonly code?: string };

/** The results of a restore drill. A field is null if the drill ended before reaching it. */
interface Measured {
  cluster: string | null;
  restored: Pick<Restored, 'op' | 'position' | 'time' | 'work'> | null;
  recoveryMs: number | null;
  lossMs: number | null;
  hashes: HashComparison | null;
  /** The replicas whose status shows this drill. */
  recordedOn: readonly number[] | null;
}

/** What `drill restore --json` prints. */
export interface RestoreReport extends Readonly<Measured> {
  readonly scenario: 'restore';
  readonly verdict: 'pass' | 'fail';
  readonly archive: string;
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
  readonly checks: readonly Check[];
}

/** What a restore drill has found so far. It passes only if every check has passed, or was left out on purpose. */
export class Findings {
  readonly measured: Measured = {
    cluster: null,
    restored: null,
    recoveryMs: null,
    lossMs: null,
    hashes: null,
    recordedOn: null,
  };
  readonly warnings = new Set<string>();
  private readonly checks = new Map<CheckName, Check>();

  get hasPassed(): boolean {
    return checkNames.every((name) => (this.checks.get(name)?.result ?? 'fail') !== 'fail');
  }

  pass(name: CheckName, detail: string): void {
    this.checks.set(name, { name, result: 'pass', detail });
  }

  skip(name: CheckName, detail: string): void {
    this.checks.set(name, { name, result: 'skipped', detail });
  }

  fail(name: CheckName, code: string, detail: string): void {
    this.checks.set(name, { name, result: 'fail', code, detail });
  }

  /** Runs `work`, and marks the named check as failed if it throws. */
  async attempt(name: CheckName, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      const { code, message } = reportOf(error);
      this.fail(name, code, message);
    }
  }

  report(archive: string): RestoreReport {
    const checks = checkNames.map(
      (name): Check => this.checks.get(name) ?? { name, result: 'skipped', detail: 'not reached' },
    );
    const problems = checks.flatMap(({ name, result, detail }) => (result === 'fail' ? `${name}: ${detail}` : []));
    if (!this.hasPassed && problems.length === 0) problems.push('the drill was interrupted');
    const verdict = this.hasPassed ? 'pass' : 'fail';
    return { scenario: 'restore', verdict, archive, problems, warnings: [...this.warnings], checks, ...this.measured };
  }
}

const marks = { pass: 'ok', fail: 'FAIL', skipped: '–' } as const;

export function describeRestore({ verdict, archive, checks, warnings }: RestoreReport): string {
  const rows = checks.flatMap(({ name, result, detail }) => {
    const head = `  ${marks[result].padEnd(5)}${name.padEnd(15)}`;
    return detail.split('\n').map((text, i) => (i === 0 ? head : ' '.repeat(head.length)) + text);
  });
  const lines = [
    `restore: ${verdict.toUpperCase()} for ${archive}`,
    ...rows,
    ...warnings.map((text) => `  warning: ${text}`),
  ];
  return lines.map(escapeControls).join('\n');
}

export function sectionOf({
  verdict,
  problems,
  warnings,
  checks,
  recoveryMs,
  lossMs,
  restored,
}: RestoreReport): CheckedSection {
  const figure = (label: string, ms: number | null, ...names: readonly string[]) => ({
    label,
    value: ms === null ? 'unknown' : secondsText(ms),
    isBad: checks.some(({ name, result }) => names.includes(name) && result === 'fail'),
  });
  const about = 'The archive is restored into a scratch cluster with due work held, and compared with the live cluster';
  return {
    type: 'checked',
    scenario: 'restore',
    about: [about, ...warnings].join(' Warning: '),
    verdict,
    problems,
    checks,
    figures: [
      figure('Recovery time', recoveryMs, 'recovery time'),
      figure('Lost writes', lossMs, 'lost writes', 'up to date'),
      { label: 'Restored position', value: String(restored?.position ?? 'none') },
    ],
  };
}
