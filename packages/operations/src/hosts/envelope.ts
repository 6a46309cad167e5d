import { randomUUID } from 'node:crypto';
import { fail } from '@kimberlite/tooling';
import type { RunResult } from './host.ts';

// ssh hands its command to the user's login shell, which may be fish or csh, with other quoting rules. So that command
// is a constant, and the real one follows on standard input. `read` fails on a line that a cut connection left
// incomplete.

export const loginCommand = `sh -c 'IFS= read -r line && eval "$line"'`;

const becomeRoot = `[ "$(id -u)" = 0 ] && exec ${loginCommand}; exec sudo -n -- ${loginCommand}`;

const prepare = [
  `nl=$(printf '\\n.'); nl=\${nl%.}`,
  'cd /; umask 022',
  'export LC_ALL=C PATH="$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"',
].join('; ');

function quoted(word: string): string {
  if (word.includes('\0')) throw fail('InvalidArgument', `${JSON.stringify(word)} contains a NUL character.`);
  return `'${word.replaceAll("'", `'\\''`).replaceAll('\n', `'"$nl"'`)}'`;
}

/**
 * Wraps one command to be run through `loginCommand`. A random marker is printed around the command's output, to
 * separate it from the output of ssh, sudo and login scripts.
 */
export class Envelope {
  readonly mark = randomUUID();
  /** The text that carries the command. It is sent on standard input, before the command's own input. */
  readonly header: string;

  constructor(command: readonly string[]) {
    const marks = `echo ${this.mark}; echo ${this.mark} >&2`;
    const words = command.map(quoted).join(' ');
    this.header = `${becomeRoot}\n${prepare}; ${marks}; (exec ${words}); code=$?; ${marks}; echo $code\n`;
  }

  /** Returns `undefined` unless the command ran to its end. */
  resultOf(stdout: string, stderr: string): RunResult | undefined {
    const [, output = '', rest = ''] = stdout.split(`${this.mark}\n`);
    const code = /^\d+\n/.exec(rest)?.[0];
    if (code === undefined) return undefined;
    return { code: Number(code), stdout: output, stderr: stderr.split(`${this.mark}\n`)[1] ?? '' };
  }
}
