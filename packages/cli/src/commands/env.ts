import { resolve } from 'node:path';
import {
  editSecrets,
  type EnvOptions,
  type EnvResult,
  rotateSignIn,
  secretNames,
} from '@kimberlite/operations/cluster';
import { type Command, Option } from 'commander';
import { type Context, examples, printJson, withJson } from '../context.ts';
import { checkName, readValues, type SourceFlags } from '../env/read-values.ts';
import { line } from '../terminal.ts';

interface Flags extends SourceFlags {
  readonly cluster: string;
  readonly stage?: boolean;
  readonly force?: boolean;
  readonly cutOff?: boolean;
  readonly json?: boolean;
}

const example = {
  set: [
    ['type a secret', 'kimberlite env set MAIL_KEY'],
    ['take one from a file', 'kimberlite env set APPLE_KEY --file key.pem'],
    ['set several at once', 'kimberlite env set --from .env.production'],
  ],
  list: [['list the names', 'kimberlite env list']],
  unset: [['remove a secret', 'kimberlite env unset MAIL_KEY']],
  'rotate-sign-in': [['replace the sign-in secret', 'kimberlite env rotate-sign-in']],
} as const;

const withEdit = (command: Command): Command =>
  command
    .option('--stage', "change only the cluster's directory, for the next `cluster up` or `cluster restore`")
    .option('--force', 'remove a sign-in secret although second factors may need it');

export function addEnv(program: Command, context: Context): void {
  const env = program
    .command('env')
    .summary("set, list or remove the application's secrets")
    .description("Manage the variables in the functions' process.env, on a cluster of `kimberlite cluster up`.");
  const add = (name: keyof typeof example, summary: string): Command =>
    examples(withJson(env.command(name)), example[name])
      .summary(summary)
      .option('--cluster <dir>', "use this cluster's directory", 'cluster');
  withEdit(add('set', 'set a secret on all nodes'))
    .description(
      'Read a value from a hidden prompt or from standard input, where a single line loses its line break.\n' +
        'One node at a time reloads its functions. If they do not load on the first, nothing changes.',
    )
    .argument('[name...]', 'set this variable; with --from, only these')
    .addOption(
      new Option('--file <file>', 'take the exact text of this file, or of standard input for -').conflicts('from'),
    )
    .option('--from <file>', 'take the variables of this .env file')
    .addOption(new Option('--generate', 'use 32 random bytes, in base64url').conflicts(['file', 'from']))
    .action(async (names: string[], flags: Flags) => {
      const options = optionsOf(context, flags);
      // Read the secrets only to check the directory, so that a wrong one is reported before the user types a value.
      secretNames(options.directory);
      report(context, flags, 'Set', await editSecrets(options, await readValues(context, names, flags)));
    });
  add('list', 'list the names of the secrets')
    .description("List the names in the cluster's directory. `kimberlite status` warns if the nodes' secrets differ.")
    .action((flags: Flags) => {
      const names = secretNames(resolve(context.directory, flags.cluster));
      if (flags.json === true) return printJson(context, { ok: true, names });
      for (const name of names) line(context.terminal.out, name);
      if (names.length === 0) line(context.terminal.err, 'No secrets are set.');
    });
  withEdit(add('unset', 'remove secrets from all nodes'))
    .description('Remove variables. If the functions do not load without them, nothing changes.')
    .argument('<name...>', 'remove these variables')
    .action(async (names: string[], flags: Flags) => {
      for (const name of names) checkName(name);
      report(
        context,
        flags,
        'Removed',
        await editSecrets(optionsOf(context, flags), new Map(names.map((name) => [name, null]))),
      );
    });
  add('rotate-sign-in', 'replace the sign-in secret, and keep users signed in')
    .description(
      "Sign cookies and links with a new secret. The former one's count for another week, and it still decrypts second factors.",
    )
    .option('--cut-off', 'refuse its cookies and links at once, as after a leak; users sign in again')
    .action(async (flags: Flags) =>
      report(context, flags, 'Changed', await rotateSignIn(optionsOf(context, flags), flags.cutOff === true)),
    );
  examples(env, Object.values(example).flat());
}

function optionsOf({ terminal, env, directory }: Context, { cluster, stage, force }: Flags): EnvOptions {
  const note = (text: string): void => line(terminal.err, text);
  const messages = { info: note, warn: note };
  return { directory: resolve(directory, cluster), env, messages, isStaged: stage === true, isForced: force === true };
}

function report(context: Context, flags: Flags, verb: string, result: EnvResult): void {
  const { changed, updated, missed } = result;
  const { out, err } = context.terminal;
  if (missed.length > 0)
    line(err, `warning: not in force on ${missed.join(', ')}. Run \`kimberlite cluster up\` when all hosts are back.`);
  if (flags.json === true) return printJson(context, { ok: true, ...result });
  const where =
    updated.length > 0 ? `on ${updated.join(', ')}` : `in ${flags.cluster}, for the next \`kimberlite cluster up\``;
  if (changed.length > 0) line(out, `${verb} ${changed.join(', ')} ${where}.`);
  else line(out, updated.length > 0 ? `Finished an earlier change ${where}.` : 'Nothing to change.');
}
