import type { ExportedSchema, TableDefinition } from '@kimberlite/client/internal';
import { isRecord } from '@kimberlite/kernel';

const schemaMark = Symbol.for('kimberlite.schema');

const isDefinition = (value: unknown): value is TableDefinition =>
  isRecord(value) &&
  typeof value['name'] === 'string' &&
  isRecord(value['columns']) &&
  Object.values(value['columns']).every((column) => typeof (Object(column).type ?? column) === 'string');

/**
 * Attaches a module's `tables` and `migration` exports to its functions. Malformed exports are skipped here, and
 * reported only when a migration runs.
 */
export function withSchemaExports<F extends object>(
  functions: F,
  { tables, migration }: Readonly<Record<string, unknown>>,
): F {
  if (tables === undefined && migration === undefined) return functions;
  const { steps, version } = Object(migration);
  const schema: ExportedSchema = {
    tables: isDefinition(tables) ? [tables] : Object.values(Object(tables)).filter(isDefinition),
    steps: Array.isArray(steps) ? steps.map((step) => step?.name) : [],
    version: typeof version === 'number' ? version : undefined,
  };
  return { ...functions, [schemaMark]: schema };
}

export const exportedSchemaOf = (functions: object): ExportedSchema =>
  Reflect.get(functions, schemaMark) ?? { tables: [], steps: [] };
