import { deserialize, serialize } from 'node:v8';

// The deploying machine may lack the secrets and native packages that a module needs to load. So a node that has loaded
// it sends the exports that a migration reads. They are data, except for the functions of backfills.

type Exports = Readonly<Record<string, unknown>>;
type Path = readonly string[];

/** Copies objects and lists, and replaces each value for which `replace` returns another. */
function mapValues(value: unknown, replace: (value: unknown, path: Path) => unknown, path: Path = []): unknown {
  const replaced = replace(value, path);
  if (replaced !== value || typeof value !== 'object' || value === null) return replaced;
  if (value instanceof Date || value instanceof Uint8Array) return value;
  const entries = Object.entries(value).map(([name, each]) => [name, mapValues(each, replace, [...path, name])]);
  return Array.isArray(value) ? entries.map(([, each]) => each) : Object.fromEntries(entries);
}

/**
 * Serializes a module's schema. Functions cannot be serialized, so an empty `Set`, which no schema contains, marks the
 * place of each.
 */
export function encodeSchemaExports({ tables, migration, crons }: Exports): string {
  const data = mapValues({ tables, migration, crons }, (value) => (typeof value === 'function' ? new Set() : value));
  return serialize(data).toString('base64');
}

/**
 * Reverses `encodeSchemaExports`. Each function is restored as an async one, which calls its original in the exports
 * from `load`.
 */
export function decodeSchemaExports(text: string, load: () => Promise<Exports>): Exports {
  const call = async (path: Path, row: unknown): Promise<unknown> => {
    const original = path.reduce<unknown>((parent, name) => (parent as Exports)[name], await load());
    return (original as (row: unknown) => unknown)(row);
  };
  return mapValues(deserialize(Buffer.from(text, 'base64')), (value, path) => {
    if (!(value instanceof Set)) return value;
    return path.at(-2) === 'backfill' ? (row: unknown) => call(path, row) : undefined;
  }) as Exports;
}
