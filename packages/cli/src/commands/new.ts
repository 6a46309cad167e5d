import { resolve } from 'node:path';
import { escapeControls } from '@kimberlite/base';
import { shellWord } from '@kimberlite/operations';
import type { Command } from 'commander';
import { type Context, examples } from '../context.ts';
import { writeProject } from '../new/write-project.ts';
import { line } from '../terminal.ts';

export function addNew(program: Command, context: Context): void {
  const command = program
    .command('new')
    .summary('create a React application with functions and a test')
    .description(
      'Write a small working application: a table, its functions, a React page and a test.\n' +
        'The project gets its own copy of this version of Kimberlite.',
    )
    .argument('<dir>', 'write to this directory, which must be new or empty')
    .action((given: string) => {
      const { out, err, colors } = context.terminal;
      const directory = resolve(context.directory, given);
      line(err, `Creating an application in ${escapeControls(directory)} …`);
      writeProject(directory);
      line(out, colors.green('Done. Start it with:'));
      line(out);
      line(out, `  cd ${escapeControls(shellWord(given))}`);
      line(out, '  npm install');
      line(out, '  npm run dev');
      line(out);
      line(out, 'Its README.md explains how to test and deploy it.');
    });
  examples(command, [['create an application', 'kimberlite new my-app']]);
}
