import { commandsIn, UsageFailure } from '@kimberlite/tooling';
import type { Command } from 'commander';
import { type Context, examples, wholeNumber, withCluster } from '../context.ts';
import { readArgument } from '../json-argument.ts';
import { submitOne, type TenantFlags, withTenant } from '../tenant-command.ts';

interface Flags extends TenantFlags {
  readonly at?: string;
  readonly afterMs?: number;
  readonly everyMs?: number;
  readonly ifNotExists?: boolean;
}

const listTimers = [
  'show pending timers and last outcomes',
  `kimberlite query '{"tenantId":1,"table":"$timers"}'`,
] as const;

export function addSchedule(program: Command, context: Context): void {
  const whole = (flag: string) => wholeNumber(flag, 0, Number.MAX_SAFE_INTEGER);
  const command = withTenant(withCluster(program.command('schedule')))
    .summary('run a transaction later, once or repeatedly')
    .description(
      'Store commands that the cluster runs as one transaction when they are due. This replaces any timer of that name.',
    )
    .argument('<timer>', 'give the timer this name')
    .argument('<json>', 'run this command or array of commands; - reads stdin')
    .option('--at <time>', 'run first at this ISO 8601 time, such as 2027-01-31T12:00Z')
    .option('--after-ms <n>', 'run first after this many milliseconds', whole('--after-ms'))
    .option('--every-ms <n>', 'repeat at this interval until cancelled', whole('--every-ms'))
    .option('--if-not-exists', 'keep a pending timer of that name')
    .action(async (timer: string, json: string, flags: Flags) => {
      const { at, afterMs, everyMs, ifNotExists } = flags;
      if (at === undefined ? (afterMs ?? everyMs) === undefined : afterMs !== undefined) {
        throw new UsageFailure('Specify either --at or --after-ms, or --every-ms with at most one of them.');
      }
      const commands = commandsIn(await readArgument(context, json, true));
      await submitOne(context, flags, { type: 'Schedule', timer, at, afterMs, everyMs, ifNotExists, commands });
    });
  examples(command, [
    [
      'delete a row in a minute',
      `kimberlite schedule discharge:1 --after-ms 60000 '{"type":"Delete","table":"patients","key":{"id":1}}'`,
    ],
    listTimers,
  ]);
}

export function addCancel(program: Command, context: Context): void {
  const command = withTenant(withCluster(program.command('cancel')))
    .summary('remove a timer')
    .description('Remove a timer and its last outcome. The result shows whether it was still pending.')
    .argument('<timer>', 'remove the timer of this name')
    .action((timer: string, flags: Flags) => submitOne(context, flags, { type: 'Cancel', timer }));
  examples(command, [['remove a timer', 'kimberlite cancel discharge:1'], listTimers]);
}
