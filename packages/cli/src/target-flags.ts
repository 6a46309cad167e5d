import type { Until } from '@kimberlite/replay';
import { UsageFailure } from '@kimberlite/tooling';
import { type Command, Option } from 'commander';
import { wholeNumber } from './context.ts';

export interface TargetFlags {
  readonly at?: Until;
  readonly before?: number;
  readonly unchecked?: boolean;
}

/** Parses a position, which is a whole number, or a time in ISO 8601. */
export function parseMoment(text: string, flag: '--at' | '--since' = '--at'): Until {
  if (/^\d+$/.test(text)) return { type: 'position', position: Number(text) };
  // Require an ISO date at the start, because `Date.parse` would read even "position 4711" as a year.
  const ms = /^\d{4}-\d{2}-\d{2}(T|$)/.test(text) ? Date.parse(text) : Number.NaN;
  // Date.parse also accepts February 30, as a day in March, so check the day separately.
  const day = text.slice(0, 10);
  if (Number.isNaN(ms) || !new Date(day).toISOString().startsWith(day))
    throw new UsageFailure(
      `${flag} must be a position such as 4711 or a time such as 2026-01-31T12:00Z, not "${text}".`,
    );
  // Read the microseconds separately, because `Date.parse` drops them. Missing digits are filled with 0 for --since and
  // 9 for --at, so that the whole millisecond is included.
  const us = (/\.\d{3}(\d{1,3})/.exec(text)?.[1] ?? '').padEnd(3, flag === '--since' ? '0' : '9');
  return { type: 'timestamp', timestamp: ms * 1000 + Number(us) };
}

/** Adds the flags that choose the state to copy. */
export const withMoment = (command: Command): Command =>
  command
    .option(
      '--at <position|time>',
      'copy the state after this position, or at this time (default: the latest)',
      (text) => parseMoment(text),
    )
    .addOption(
      new Option('--before <position>', 'copy the state just before the command at this position')
        .argParser(wholeNumber('--before', 1, Number.MAX_SAFE_INTEGER))
        .conflicts('at'),
    );

export const withTarget = (command: Command): Command =>
  withMoment(command).option(
    '--unchecked',
    'copy even if --machine does not reproduce the states that the cluster had',
  );

export const targetOf = ({ at, before }: TargetFlags): Until | undefined =>
  before === undefined ? at : { type: 'position', position: before - 1 };
