import type { LoginOptions } from '@kimberlite/operations';
import type { Command } from 'commander';

export interface DirectoryFlags extends LoginOptions {
  readonly dir: string;
  readonly json?: boolean;
}

export const withDirectory = (command: Command): Command =>
  command
    .option('--dir <dir>', 'work in this directory, which `kimberlite init` wrote', '.')
    .option('--cluster <dir>', 'do the same as --dir')
    .on('option:cluster', (path: string) => command.setOptionValue('dir', path))
    .option(
      '--endpoints <list>',
      "find the members at these endpoints (default: those in the directory's configurations)",
    )
    .option(
      '--token-file <file>',
      "log in with this token (default: one from the directory's signing key, or admin.token)",
    )
    .option('--ca <file>', "also trust this certificate authority, besides the directory's");
