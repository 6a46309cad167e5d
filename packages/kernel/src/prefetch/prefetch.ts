import { type Parsed, workRowsMax, workRowsPerCommand } from '@kimberlite/language';
import type { KernelState } from '../state/state.ts';
import { buildSteps } from './build-steps.ts';
import { commandSteps } from './command-steps.ts';
import { dueSteps } from './due-steps.ts';
import { Rehearsal, type Step } from './rehearsal.ts';

/** The steps that read what a request's commands will probably need. No outcome depends on which of them have run. */
export function prefetchSteps(
  state: KernelState,
  commands: readonly Parsed[],
  { version, timestamp }: Pick<Rehearsal, 'version' | 'timestamp'>,
): readonly Step[] {
  const rehearsal = new Rehearsal(version, timestamp);
  const steps = commands.flatMap((command) =>
    command.type === 'TimerFired' ? dueSteps(rehearsal, state, command) : commandSteps(rehearsal, state, command),
  );
  if (state.work.size === 0) return steps;
  const earnedRows = (): number =>
    commands[0]?.type === 'ContinueWork' ? workRowsMax : workRowsPerCommand * (commands.length + rehearsal.bulkRows);
  return [...steps, { kind: 'serial', run: (later) => buildSteps(later, earnedRows()) }];
}
