import { type Column, type JsonValue, nameLengthMax, renameConditions, type Where } from '@kimberlite/language';
import { isRecord } from '@kimberlite/language/values';

// A path is the name of a json column followed by steps: `.name`, `["any name"]` or `[3]`. Column names may contain
// dots, so the longest name that the table has is the column.

export type Step = string | number;

interface Named {
  readonly columns: readonly Column[];
  readonly places: ReadonlyMap<string, number>;
}

export interface JsonPath {
  readonly place: number;
  readonly steps: readonly Step[];
}

/** A quoted name must be a valid JSON string, so it has no control character, bare quote or bare backslash. */
const stepPattern = /\.([^.[\]]+)|\[(\d{1,9})\]|\[("(?:[ !#-[\]-\uffff]|\\["\\/bfnrt]|\\u[\da-fA-F]{4})*")\]/y;

function parseSteps(text: string, from: number): Step[] | undefined {
  const steps: Step[] = [];
  for (stepPattern.lastIndex = from; stepPattern.lastIndex < text.length;) {
    const match = stepPattern.exec(text);
    if (match === null) return undefined;
    const [, name, index, quoted] = match;
    steps.push(name ?? (quoted === undefined ? Number(index) : (JSON.parse(quoted) as string)));
  }
  return steps;
}

/** Undefined unless the text is a valid path into one of the table's json columns. */
export function parsePath({ columns, places }: Named, text: string): JsonPath | undefined {
  for (let end = Math.min(text.length - 1, nameLengthMax); end > 0; end--) {
    const place = text[end] === '.' || text[end] === '[' ? places.get(text.slice(0, end)) : undefined;
    if (place === undefined || columns[place]?.type !== 'json') continue;
    const steps = parseSteps(text, end);
    return steps && { place, steps };
  }
  return undefined;
}

/** The value at the end of the steps, or null if there is none. */
export function valueAtPath(root: JsonValue, steps: readonly Step[]): JsonValue {
  let value: unknown = root;
  for (const step of steps) {
    if (typeof step === 'number') value = Array.isArray(value) ? value[step] : null;
    else value = isRecord(value) && Object.hasOwn(value, step) ? value[step] : null;
  }
  return (value ?? null) as JsonValue;
}

function pinnedSpelling(table: Named, name: string): string {
  const path = table.places.has(name) ? undefined : parsePath(table, name);
  if (path === undefined) return name;
  const column = (table.columns[path.place] as Column).name;
  const [first] = path.steps;
  if (name[column.length] !== '.' || typeof first !== 'string') return name;
  return `${column}[${JSON.stringify(first)}]${name.slice(column.length + 1 + first.length)}`;
}

/**
 * Rewrites each JSON path with its first step in brackets, so `meta.city` becomes `meta["city"]`. A projection's
 * condition is compiled again whenever a checkpoint is read, and a column named `meta.city` that was added in between
 * must not change its meaning.
 */
export const withPinnedPaths = (table: Named, where: Where): Where =>
  renameConditions(where, (name) => pinnedSpelling(table, name));
