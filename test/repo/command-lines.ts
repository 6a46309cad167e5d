import type { Command } from '../../packages/packaging/test/reference/commands.ts';

/** What may stand before the program's name. Elsewhere `kimberlite` is a user, a service or a Helm release. */
const invocation =
  /(?:^|\s--\s)\s*(?:(?:\$|\w+=\S*|npx|exec|env|do|then|if|until|sudo(?: -u \S+)?|ssh \S+)\s+)*(?:\S*bin\/)?kimberlite\s+(\S.*)/;

/** The arguments of each `kimberlite` command in a shell script. A quoted text or a substitution becomes one word. */
export function commandLinesIn(script: string): string[][] {
  const bare = script
    .replaceAll('\\\n', ' ')
    .replace(/'[^']*'|"(?:\\.|[^"\\])*"|(?<!\S)#.*/g, (text) =>
      text.startsWith('#') ? '' : `TEXT${/\$\([^()]*\)/.exec(text)?.[0] ?? ''}`,
    );
  return bare
    .split('\n')
    .flatMap((line) => [...(line.match(/(?<=\()[^()]*(?=\))/g) ?? []), line.replace(/\([^()]*\)/g, 'TEXT')])
    .flatMap((line) => line.split(/[;|&]/))
    .flatMap((command) => invocation.exec(command)?.[1] ?? [])
    .map((words) => words.trim().split(/\s+/));
}

/** The subcommand or the flags that the CLI does not have. */
export function unknownIn(words: readonly string[], commands: readonly Command[]): string[] {
  const path: Command[] = [];
  const named = (word: string): string => [...path.map((each) => each.name()), word].join(' ');
  for (const word of words) {
    const parent = path.at(-1);
    const choices = parent?.commands ?? commands;
    if (word.startsWith('-') || word === 'help' || choices.length === 0) break;
    const command = choices.find((each) => each.name() === word || each.aliases().includes(word));
    if (command !== undefined) path.push(command);
    else if (parent?.registeredArguments.length) break;
    else return [named(word)];
  }
  const options = path.flatMap((each) => each.options);
  const known = ['--help', '-h', '--version', ...options.flatMap(({ long, short }) => [long, short])];
  const flags = words.flatMap((word) => /^--?[a-z][\w-]*/i.exec(word)?.[0] ?? []);
  return flags.filter((flag) => !known.includes(flag)).map(named);
}
