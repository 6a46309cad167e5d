import { escapeControls } from '@kimberlite/base';
import { CliFailure } from '@kimberlite/tooling';
import type { Messages } from '../messages.ts';

export interface Finding {
  /** Whether the cluster cannot work like this. Any other finding is a warning. */
  readonly isFatal: boolean;
  /** A host, the domain or "this machine". */
  readonly subject: string;
  readonly problem: string;
  readonly remedy: string;
}

/** Findings with the same remedy form one entry, so that five equal hosts do not fill the screen. */
function entriesOf(findings: readonly Finding[]): readonly string[] {
  const byRemedy = new Map<string, Map<string, string[]>>();
  for (const { subject, problem, remedy } of findings) {
    const problems = byRemedy.get(remedy) ?? new Map<string, string[]>();
    byRemedy.set(remedy, problems.set(problem, [...(problems.get(problem) ?? []), subject]));
  }
  return [...byRemedy].map(([remedy, problems]) =>
    [...[...problems].map(([problem, subjects]) => `${subjects.join(', ')}: ${problem}.`), remedy]
      .map(escapeControls)
      .join('\n  '),
  );
}

/** Prints the warnings, and throws with all the fatal findings. */
export function reportFindings(findings: readonly Finding[], messages: Messages): void {
  for (const entry of entriesOf(findings.filter(({ isFatal }) => !isFatal))) messages.warn(`warning: ${entry}`);
  const fatal = findings.filter(({ isFatal }) => isFatal);
  if (fatal.length === 0) return;
  const message = ['The hosts are not ready, and nothing was changed.', ...entriesOf(fatal)].join('\n');
  throw new CliFailure({ code: 'HostsNotReady', message, findings });
}
