import type { RowFlags } from '@kimberlite/import-export';
import { Command } from 'commander';
import { addRowFlags } from '../src/row-flags.ts';

/** Parses the flags of `kimberlite import`, separated by single spaces. */
export function parseRowFlags(typed: string): RowFlags {
  const command = new Command();
  addRowFlags(command);
  return command.parse(typed.trim().split(' '), { from: 'user' }).opts<RowFlags>();
}
