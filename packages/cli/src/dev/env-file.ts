import { readFileSync, statSync } from 'node:fs';
import { errorMessage } from '@kimberlite/base/internal';
import { decodeTextFile } from '@kimberlite/node';
import { parse } from 'dotenv';
import { placeholderIn } from '../placeholders.ts';

/**
 * Whether a variable would configure the nodes rather than the application. A project's file often has such variables
 * for other programs.
 */
const isReserved = (name: string): boolean => /^(KIMBERLITE|NODE)_/i.test(name);

interface EnvFile {
  readonly used: readonly (readonly [name: string, value: string])[];
  readonly skipped: readonly string[];
  readonly warnings: readonly string[];
}

export function parseEnvFile(text: string, isWanted: (name: string) => boolean): EnvFile {
  // Avoid Node's own `parseEnv`, which cuts a value at its second quote and may join two lines.
  const variables = parse(text);
  const isUsed = (name: string): boolean => !isReserved(name) && isWanted(name);
  const used = Object.entries(variables).filter(([name]) => isUsed(name));
  const warnings = used
    .filter(([, value]) => placeholderIn(value) !== undefined)
    .map(([name]) => `warning: ${name} contains \${…}, which is not expanded. Write the value out.`);
  return { used, skipped: Object.keys(variables).filter((name) => !isUsed(name)), warnings };
}

/**
 * Adds a file's variables to an environment that lacks them. Returns a note for the user, or null if there is no such
 * file.
 */
export function applyEnvFile(path: string, environment: NodeJS.ProcessEnv): string | null {
  let text: string;
  try {
    // Ignore anything but a file, because `.env` is also a common name for a Python virtual environment.
    if (statSync(path, { throwIfNoEntry: false })?.isFile() !== true) return null;
    text = decodeTextFile(readFileSync(path));
  } catch (error) {
    return `Cannot read ${path} (${errorMessage(error)}); continuing without its variables.`;
  }
  const { used, skipped, warnings } = parseEnvFile(text, (name) => environment[name] === undefined);
  Object.assign(environment, Object.fromEntries(used));
  return [`Using ${used.length} of the ${used.length + skipped.length} variables in ${path}.`, ...warnings].join('\n');
}
