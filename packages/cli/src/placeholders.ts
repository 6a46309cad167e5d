import { readFileSync, statSync } from 'node:fs';
import { type ConfigProblem, configKeys, decodeTextFile, parseConfigText, variableOf } from '@kimberlite/node';

/**
 * The first `${NAME}` or `${NAME:-default}` in a value. A shell or Docker Compose would replace it, but Kimberlite does
 * not.
 */
export const placeholderIn = (value: string): string | undefined =>
  /\$\{[A-Za-z_]\w*(?=[}:?+=-])/.exec(value)?.[0].concat('}');

/**
 * Reports placeholders that are left in the file. They are only warnings, because a real path may look like one, and a
 * script may be checking a template.
 */
export function checkPlaceholders(file: string): readonly ConfigProblem[] {
  let text: string;
  try {
    // Skip a pipe, which cannot be read a second time.
    if (!statSync(file).isFile()) return [];
    text = decodeTextFile(readFileSync(file));
  } catch {
    // Loading the configuration reports an unreadable or malformed file.
    return [];
  }
  const values = parseConfigText(text, file);
  return configKeys.flatMap(({ key }) => {
    const placeholder = values.ok ? placeholderIn(String(values.value[key])) : undefined;
    if (placeholder === undefined) return [];
    const fix = `Write the value out, or set ${variableOf(key)} in the node's environment.`;
    return { severity: 'warning', key, message: `contains ${placeholder}, which is not expanded`, fix };
  });
}
