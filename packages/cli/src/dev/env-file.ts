import { readFileSync, statSync } from 'node:fs';
import { parseEnv } from 'node:util';
import { decodeTextFile } from '@kimberlite/node';

/** These would configure the nodes rather than the application, and a project's file often has them for other programs. */
const isReserved = (name: string): boolean => /^(KIMBERLITE|NODE)_/i.test(name);

/** Node 20 takes a line of spaces or an indented comment for the start of the next name. */
const lastName = /(?:^|\n)[ \t]*(?:export +)?([\w.-]+)\s*$/;

/** Adds a file's variables to an environment that lacks them. Returns a line for the user, or null if there is no such file. */
export function applyEnvFile(path: string, environment: NodeJS.ProcessEnv): string | null {
  let text: string;
  try {
    // Python's tools create a directory of this name.
    if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return null;
    text = decodeTextFile(readFileSync(path)).replace(/\r\n?/g, '\n');
  } catch (error) {
    return `Cannot read ${path} (${(error as Error).message}); continuing without its variables.`;
  }
  const variables = Object.entries(parseEnv(text)).flatMap(([key, value]) => {
    const name = lastName.exec(key)?.[1];
    return name === undefined ? [] : [[name, value] as const];
  });
  const used = variables.filter(([name]) => !isReserved(name) && environment[name] === undefined);
  Object.assign(environment, Object.fromEntries(used));
  return `Using ${used.length} of the ${variables.length} variables in ${path}.`;
}
