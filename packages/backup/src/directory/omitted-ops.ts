import type { LogReader } from '@kimberlite/log';
import type { Reporter } from '@kimberlite/tooling';

/** Ops that are intact after an apparently torn write, and are not replayed. */
export const omittedOps = ({ cutOff }: LogReader): readonly number[] => cutOff.map(({ op }) => op);

export function warnOfOmittedOps(reporter: Reporter, ops: readonly number[]): void {
  if (ops.length === 0) return;
  reporter.note(
    `Warning: omitted op(s) ${ops.join(', ')}, which follow a gap at the end of the log. This is normal after a ` +
      'power cut or during writes. Otherwise the disk may have lost acknowledged data; use another replica.',
  );
}
