import type { Database } from '@kimberlite/client';
import type { CommandInput } from '@kimberlite/kernel';
import { toJson } from '@kimberlite/wire';
import { type ErrorReport, reportOf } from '../failure.ts';

/** The result of one command in the output of `exec --json`. */
export type ExecRow =
  | {
      readonly ok: true;
      readonly position: number;
      readonly op: number;
      readonly timestamp: number;
      readonly isReplay: boolean;
      readonly result?: unknown;
    }
  | { readonly ok: false; readonly error: ErrorReport; readonly position?: number };

/**
 * Flattens nested arrays into single commands for `executeOne`. Given an array, the SDK's `exec` resolves even if
 * commands are rejected, so `executeOne` would report a false success.
 */
export const commandsIn = (value: unknown): readonly unknown[] =>
  Array.isArray(value) ? value.flatMap(commandsIn) : [value];

/** Submits one command. A failure is returned, not thrown. */
export async function executeOne(
  client: Pick<Database, 'exec'>,
  command: unknown,
  options: { readonly signal?: AbortSignal } = {},
): Promise<ExecRow> {
  try {
    // The SDK validates the command.
    const { position, op, timestamp, isReplay, result } = await client.exec(command as CommandInput, options);
    const row = { ok: true as const, position, op, timestamp, isReplay };
    return result === undefined ? row : { ...row, result: toJson(result) };
  } catch (error) {
    const { position, ...report } = reportOf(error);
    return typeof position === 'number' ? { ok: false, error: report, position } : { ok: false, error: report };
  }
}
