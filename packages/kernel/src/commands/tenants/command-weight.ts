import type { CommandResult, LoggedCommand } from '@kimberlite/language';
import { partsOf } from '@kimberlite/language/commands';

const rowsWritten = (result: CommandResult | null | undefined): number =>
  result !== null && result !== undefined && 'count' in result ? Math.max(1, result.count) : 1;

/**
 * The number of single writes that a command stands for: at least one for each of its parts, or else one for each row.
 */
export function commandWeight(command: LoggedCommand, result: CommandResult | undefined): number {
  if (command.type !== 'Transaction') return rowsWritten(result);
  if (result === undefined || !('results' in result)) return Math.max(1, partsOf(command).length);
  return result.results.reduce((sum, part) => sum + rowsWritten(part), 0);
}
