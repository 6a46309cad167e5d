import type { LogReader } from '@kimberlite/log';
import { line, type Terminal } from '../terminal.ts';

/** Ops that are intact after an apparently torn write, and are not replayed. */
export const omittedOps = ({ cutOff }: LogReader): readonly number[] => cutOff.map(({ op }) => op);

export function warnOfOmittedOps(terminal: Terminal, ops: readonly number[]): void {
  if (ops.length === 0) return;
  line(
    terminal.err,
    `Warning: omitted op(s) ${ops.join(', ')}, which follow a gap at the end of the log. This is normal after a ` +
      'power cut or during writes. Otherwise the disk may have lost acknowledged data; use another replica.',
  );
}
