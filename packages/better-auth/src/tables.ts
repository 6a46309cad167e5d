import { createHash } from 'node:crypto';
import { defineTable, type TableDefinition } from '@kimberlite/functions';
import type { BetterAuthOptions } from 'better-auth';
import { getAuthTables } from 'better-auth/db';

/** Table definitions by better-auth's key of each model, such as `user`, whatever the table's name. */
export type Tables = Readonly<Record<string, TableDefinition>>;

type Models = ReturnType<typeof getAuthTables>;
type Field = Models[string]['fields'][string];
type Column = TableDefinition['columns'][string];
type Reference = NonNullable<TableDefinition['references']>[string];

const nameLengthMax = 64;

/**
 * Column types by better-auth's field type. All other fields are text, because better-auth serializes lists and JSON.
 */
const columnTypes: Readonly<Record<string, string>> = { number: 'float', boolean: 'bool', date: 'timestamp' };

const deleteRules = {
  cascade: 'cascade',
  'set null': 'setNull',
  'set default': 'restrict',
  'no action': 'restrict',
  restrict: 'restrict',
} as const;

/** Fields by which better-auth finds or prunes rows, although its schema asks for no index. */
const lookups: Readonly<Record<string, readonly string[]>> = {
  account: ['accountId'],
  verification: ['expiresAt'],
  rateLimit: ['lastRequest'],
};

/** Holds the generated secret of a tenant, in one row. */
export const authSecret = defineTable('authSecret', { columns: { id: 'int', secret: 'text' }, primaryKey: ['id'] });

function nameOf(...parts: string[]): string {
  const name = parts.join('_');
  if (name.length <= nameLengthMax) return name;
  return name.slice(0, nameLengthMax - 8) + createHash('sha256').update(name).digest('hex').slice(0, 8);
}

function columnOf({ type: given, references, required, defaultValue }: Field, idType: string): Column {
  const type = references?.field === 'id' ? idType : (typeof given === 'string' && columnTypes[given]) || 'text';
  if (required === false) return `${type}?` as Column;
  // A default lets a migration add the column to a table that has rows.
  const isConstant = ['string', 'number', 'boolean'].includes(typeof defaultValue) && type !== 'timestamp';
  return (isConstant ? { type, default: defaultValue } : type) as Column;
}

function tableOf(key: string, model: Models[string], models: Models, idType: 'int' | 'text'): TableDefinition {
  const { modelName: name, fields } = model;
  const columnName = (field: string): string => fields[field]?.fieldName ?? field;
  const columns: Record<string, Column> = { id: idType === 'int' ? { type: 'int', generated: 'id' } : 'text' };
  const indexes: Record<string, TableDefinition['indexes'][string]> = {};
  const references: Record<string, Reference> = {};
  const addIndex = (indexed: readonly string[], unique = false): void => {
    const names = indexed.map(columnName);
    indexes[nameOf(name, unique ? 'unique' : 'by', ...names)] = { columns: names, unique };
  };
  for (const [fieldKey, field] of Object.entries(fields)) {
    const column = columnName(fieldKey);
    if (column === 'id') continue;
    columns[column] = columnOf(field, idType);
    const to = field.references;
    // Declare a reference only if the target is `id`, because a reference can only name a primary key. A reference
    // comes with an index of its own.
    const isReference = to?.field === 'id';
    if (isReference) {
      references[nameOf(column, 'row')] = {
        columns: [column],
        table: models[to.model]?.modelName ?? to.model,
        onDelete: deleteRules[to.onDelete ?? 'cascade'],
        inverse: nameOf(name, column),
      };
    }
    const isLookup = field.index || to !== undefined || lookups[key]?.includes(fieldKey);
    if (field.unique || (isLookup && !isReference)) addIndex([fieldKey], field.unique);
  }
  for (const index of model.indexes ?? []) addIndex(index.fields, index.unique);
  return { name, columns, primaryKey: ['id'], indexes, references };
}

/** The tables that better-auth needs with these options, including those of plugins and additional fields. */
export function tablesOf(options: BetterAuthOptions): Tables {
  const models = getAuthTables(options);
  const idType = options.advanced?.database?.generateId === 'serial' ? 'int' : 'text';
  return Object.fromEntries(Object.entries(models).map(([key, model]) => [key, tableOf(key, model, models, idType)]));
}
