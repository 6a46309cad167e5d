import { readFile } from './files.ts';
import { type Host, runChecked, script } from './host.ts';
import { cliEntry } from './layout.ts';
import { serviceState } from './services.ts';

/** How a service's process was started. */
export interface Installation {
  readonly user: string;
  /** The checkout, npm package or build. */
  readonly root: string;
  readonly version: string;
  /** The arguments of Node.js and of the CLI, without the two programs. */
  readonly args: readonly string[];
}

// The script that reads a process's user and command line. It resolves npm's links, so that the CLI's path ends as it
// does in a checkout.
const inspect = `
stat -c %U "/proc/$1"
cd "/proc/$1/cwd"
tr '\\0' '\\n' < "/proc/$1/cmdline" | tail -n +2 | while IFS= read -r word; do
  case $word in *kimberlite | *kimberlite.js) readlink -f -- "$word" && continue ;; esac
  printf '%s\\n' "$word"
done`;

/**
 * Finds the installation from which a service is running. Returns `undefined` unless the unit's main process is
 * Kimberlite.
 */
export async function runningInstallation(host: Host, unit: string): Promise<Installation | undefined> {
  const { pid } = await serviceState(host, unit);
  if (pid === 0) return undefined;
  const text = await runChecked(host, `examine the process of ${unit}`, script(inspect, String(pid)));
  const [user = '', ...words] = text.trimEnd().split('\n');
  const entry = words.find((word) => word.endsWith(`/${cliEntry}`));
  if (entry === undefined) return undefined;
  const root = entry.slice(0, -cliEntry.length - 1);
  const version = /"version":\s*"(\d+\.\d+\.\d+[\w.+-]*)"/.exec(
    (await readFile(host, `${root}/package.json`)) ?? '',
  )?.[1];
  return version === undefined ? undefined : { user, root, version, args: words.filter((word) => word !== entry) };
}
