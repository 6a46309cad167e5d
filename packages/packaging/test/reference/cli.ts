import { configKeys, flagOf } from '@kimberlite/node';
import { withCluster } from '../../../cli/src/context.ts';
import { type Command, loadCommands } from './commands.ts';
import { blocks, code, plain, type Row, table } from './markdown.ts';

const configFlags = new Set(configKeys.map(({ key }) => flagOf(key)));
const flagIn = ([term = '']: Row): string => /--[\w-]+/.exec(term)?.[0] ?? '';

function optionsOf(command: Command): Row[] {
  const help = command.createHelp();
  const visible = command.options.filter(({ hidden }) => !hidden);
  return visible.map((option) => [code(option.flags), plain(help.optionDescription(option))]);
}

/** What `--help` prints below the options. */
function trailerOf(command: Command): { readonly notes: string; readonly examples: string } {
  let text = '';
  command.configureOutput({ writeOut: (part) => void (text += part) }).outputHelp();
  const [notes = '', examples = ''] = text.slice(command.helpInformation().length).split('\nExamples:\n');
  return {
    notes: notes.trim(),
    examples: examples
      .replace(/^ {2}(\$ )?/gm, '')
      .replaceAll('\n\n', '\n')
      .trim(),
  };
}

const fenced = (language: string, text: string): string => (text === '' ? '' : `\`\`\`${language}\n${text}\n\`\`\``);

function section(command: Command, path: readonly string[], common: readonly Row[]): string {
  const help = command.createHelp();
  const options = optionsOf(command);
  const takesConfig = options.filter((row) => configFlags.has(flagIn(row))).length === configFlags.size;
  const shared = options.filter((row) => common.some((each) => each.join() === row.join()));
  const own = options.filter((row) => !shared.includes(row) && !(takesConfig && configFlags.has(flagIn(row))));
  const { notes, examples } = trailerOf(command);
  const paragraphs = (command.description() || command.summary()).split('\n\n');
  return blocks(
    `${'#'.repeat(path.length + 1)} kimberlite ${path.join(' ')}`,
    code(help.commandUsage(command)),
    ...paragraphs.map((text) => (/^ /m.test(text) ? fenced('text', text) : plain(text))),
    fenced('sh', examples),
    table(
      ['Argument or option', 'Meaning'],
      [
        ...help.visibleArguments(command).map((each) => [code(each.name()), plain(help.argumentDescription(each))]),
        ...own,
      ],
    ),
    takesConfig ? 'Every [configuration key](configuration.md) is also a flag.' : fenced('text', notes),
    shared.length === 0 ? '' : `[Common options](#common-options): ${shared.map(flagIn).map(code).join(', ')}.`,
    ...help
      .visibleCommands(command)
      .filter((child) => child.name() !== 'help')
      .map((child) => section(child, [...path, child.name()], common)),
  );
}

export async function cliPage(): Promise<string> {
  const commands = await loadCommands();
  const common = commands.slice(0, 1).flatMap((any) => optionsOf(withCluster(any.createCommand())));
  const entry = (each: Command): Row => [`[${code(each.name())}](#kimberlite-${each.name()})`, plain(each.summary())];
  return blocks(
    '# CLI',
    'In a project, run the commands as `npx kimberlite`. `kimberlite COMMAND --help` prints the same text as this page.',
    ...[...new Set(commands.map((each) => each.helpGroup()))].map((group) =>
      table([group.replace(/:$/, ''), 'Action'], commands.filter((each) => each.helpGroup() === group).map(entry)),
    ),
    '## Common options',
    table(['Option', 'Meaning'], common),
    'With the local `dev` cluster, the token and the CA default to its files. A running command rereads both for new connections.',
    '## Output',
    `Timestamps are ISO 8601 in UTC, or microseconds since 1970 with \`--json\`. Long values are cut with \`…\` to fit a terminal, but never in
a pipe or a file. Control characters appear as escapes such as \`\\u001b\`; JSON output parses to the original values.`,
    '## Exit codes',
    '0 means success, 1 that the operation or a part of it failed, and 2 wrong usage.',
    ...commands.map((command) => section(command, [command.name()], common)),
  );
}
