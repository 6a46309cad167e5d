import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import type { TestContext } from 'vitest';

/** A program that some tests need and npm does not install. */
export interface WantedProgram {
  /** Executable names or absolute paths, in order of preference. */
  readonly names: readonly string[];
  /** The environment variable that overrides the search with a name or a path. */
  readonly variable: string;
  /** A command that installs the program, such as `apt-get install haproxy`. */
  readonly install: string;
}

export interface Program {
  /** Null if the program is not installed. */
  readonly path: string | null;
  /** Returns the path. Without one, skips the calling test with an install hint, or fails it when `CI` is set. */
  readonly require: (test: Pick<TestContext, 'skip'>) => string;
}

/** Debian installs servers here, outside the PATH of an ordinary user. */
const serverDirectories = ['/usr/local/sbin', '/usr/sbin', '/sbin'];

/** Looks a program up by its variable, then on PATH. Throws if the variable is set and names no executable. */
export function findProgram({ names, variable, install }: WantedProgram, env = process.env): Program {
  const chosen = env[variable];
  const path = (chosen ? [chosen] : names).flatMap((name) => candidates(name, env)).find(isExecutable) ?? null;
  if (chosen && path === null) throw new Error(`${variable} names no executable: "${chosen}"; correct or unset it`);
  const hint = `${names[0]} was not found; install it (${install}) or set ${variable} to its path`;
  return {
    path,
    require: (test) => {
      if (path !== null) return path;
      if (!['', '0', 'false'].includes(env.CI ?? '')) throw new Error(`CI must run this test, but ${hint}`);
      // The default reporter does not show the note of a skipped test.
      console.warn(`skipped: ${hint}`);
      return test.skip(hint);
    },
  };
}

const fromCondaForge = (name: string): string => `micromamba install -c conda-forge ${name}`;

/** SeaweedFS, an S3-compatible server. */
export const weed = findProgram({ names: ['weed'], variable: 'KIMBERLITE_WEED', install: fromCondaForge('seaweedfs') });
export const helm = findProgram({
  names: ['helm'],
  variable: 'KIMBERLITE_HELM',
  install: fromCondaForge('kubernetes-helm'),
});
export const age = findProgram({ names: ['age'], variable: 'KIMBERLITE_AGE', install: 'apt-get install age' });

function candidates(name: string, env: NodeJS.ProcessEnv): string[] {
  if (/[\\/]/.test(name)) return [resolve(name)];
  const directories = [...(env.PATH ?? '').split(delimiter).filter(Boolean), ...serverDirectories];
  return directories.map((directory) => resolve(directory, name));
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return statSync(path).isFile();
  } catch {
    return false;
  }
}
