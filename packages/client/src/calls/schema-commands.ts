import type { CommandInput } from '@kimberlite/language';
import type { Executor } from './executor.ts';
import { moveOptions } from './write-commands.ts';
import type { CreateOptions, DropOptions, SchemaResult } from './write-types.ts';

/** Executes a command that creates or deletes something, with `ifNotExists` or `ifExists` from its options. */
export async function execSchemaCommand(
  database: Executor,
  command: CommandInput,
  options: CreateOptions | DropOptions | undefined,
): Promise<SchemaResult> {
  const whole = { ...command };
  const done = await database.exec(whole, moveOptions(whole, options, ['ifNotExists', 'ifExists']));
  const { skipped } = (done.result ?? {}) as { readonly skipped?: boolean };
  return skipped === undefined ? done : { ...done, skipped };
}
