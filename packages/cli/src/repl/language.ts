import { parseJson } from '@kimberlite/wire';

// What may be typed at the prompt: a JSON command or query as for `exec` and `query`, or a short form.

export type Statement =
  | { readonly type: 'nothing' }
  | { readonly type: 'exec'; readonly commands: readonly unknown[] }
  | { readonly type: 'query'; readonly query: Readonly<Record<string, unknown>> }
  | { readonly type: 'use'; readonly tenantId: number }
  | { readonly type: 'describe'; readonly table: string }
  | { readonly type: 'tables' }
  | { readonly type: 'tenants' }
  | { readonly type: 'status' }
  | { readonly type: 'help' }
  | { readonly type: 'exit' }
  /**
   * A failed `use` sets `deselects`, which clears the selected tenant. Otherwise the following statements would run on
   * the previous tenant by mistake.
   */
  | { readonly type: 'mistake'; readonly message: string; readonly deselects?: true };

/** Words the prompt completes. */
export const verbs = [
  'help',
  'exit',
  'use',
  'tenants',
  'tables',
  'describe',
  'status',
  'tenant',
  'table',
  'insert',
  'upsert',
  'update',
  'delete',
  'get',
  'find',
  'drop',
  'index',
] as const;

export const helpText = `
  tenant 1 clinic                          create a tenant
  use 1                                    select tenant 1
  table patients id:int name:text? key id  create a table; primary key columns follow "key"
  index by_name patients name              create an index; append "unique" for a unique index
  insert patients {"id":1,"name":"Ada"}    insert a row; upsert has the same form
  update patients {"id":1} {"name":"Eva"}  update a row: give its key, then the new values
  get patients {"id":1}                    read one row
  find patients {"name":{"gte":"A"}}       read matching rows, or all without a condition
  delete patients {"id":1}                 delete a row
  drop patients                            delete a table and its rows
  tenants, tables, describe patients, status, help, exit

  Or enter JSON, as for exec and query:
  {"type":"Insert","tenantId":1,"table":"patients","row":{"id":2}}
  {"tenantId":1,"table":"patients","orderBy":["name"],"limit":10}
`;

const mistake = (message: string): Statement => ({ type: 'mistake', message });

/** Rejects a word that would otherwise be ignored, such as a second row or a limit. */
const surplus = (verb: string, word: string): Statement =>
  mistake(`Unexpected argument for ${verb}: ${word}. Type help for the syntax.`);

/** Splits at blanks outside of JSON: `a {"b": 1} c` has three parts. Brackets within strings do not count. */
export function splitWords(text: string): readonly string[] {
  const words: string[] = [];
  let word = '';
  let depth = 0;
  let quoted = false;
  for (let i = 0; i < text.length; i++) {
    const c = text.charAt(i);
    if (quoted) {
      word += c;
      if (c === '\\') word += text.charAt(++i);
      else if (c === '"') quoted = false;
      continue;
    }
    if (/\s/.test(c) && depth === 0) {
      if (word !== '') words.push(word);
      word = '';
      continue;
    }
    if (c === '"') quoted = true;
    else if (c === '{' || c === '[') depth += 1;
    else if (c === '}' || c === ']') depth -= 1;
    word += c;
  }
  if (word !== '') words.push(word);
  return words;
}

/** `tenantId`: the one chosen with `use`, or null. */
export function parseStatement(text: string, tenantId: number | null): Statement {
  const trimmed = text.trim().replace(/;$/, '');
  if (trimmed === '') return { type: 'nothing' };
  if (trimmed.startsWith('{') || trimmed.startsWith('[')) return parseDocument(trimmed, tenantId);
  const [verb = '', ...words] = splitWords(trimmed);
  switch (verb.toLowerCase()) {
    case 'help':
    case '?':
      return { type: 'help' };
    case 'exit':
    case 'quit':
      return { type: 'exit' };
    case 'tenants':
      return { type: 'tenants' };
    case 'status':
      return { type: 'status' };
    case 'use': {
      // Ignore a word after the id, such as a name or a comment, but refuse further digits: `use 1 000` must not select
      // tenant 1.
      const [, extra = ''] = words;
      const use = /^\d/.test(extra) ? surplus('use', extra) : numbered(words, (id) => ({ type: 'use', tenantId: id }));
      return use.type === 'mistake' ? { ...use, deselects: true } : use;
    }
    case 'tenant':
      return numbered(words, (id) => {
        const name = words.slice(1).join(' ');
        return {
          type: 'exec',
          commands: [{ type: 'CreateTenant', tenantId: id, name: name === '' ? `tenant ${id}` : name }],
        };
      });
    default:
      return inTenant(verb.toLowerCase(), words, tenantId);
  }
}

function numbered(words: readonly string[], make: (id: number) => Statement): Statement {
  const id = Number(words[0]);
  return Number.isSafeInteger(id) && id > 0
    ? make(id)
    : mistake('The tenant id must be a positive integer. Example: use 1');
}

function parseDocument(text: string, tenantId: number | null): Statement {
  const parsed = parseJson(text);
  if (!parsed.ok) return mistake(parsed.error);
  if (Array.isArray(parsed.value)) return { type: 'exec', commands: parsed.value };
  const value = parsed.value as Readonly<Record<string, unknown>>;
  if ('type' in value) return { type: 'exec', commands: [value] };
  return { type: 'query', query: tenantId === null ? value : { tenantId, ...value } };
}

function inTenant(verb: string, words: readonly string[], tenantId: number | null): Statement {
  if (!(verbs as readonly string[]).includes(verb))
    return mistake(`Unknown command "${verb}". Type help to list the commands.`);
  if (tenantId === null) return mistake('No tenant is selected. Type tenants to list them, then select one: use 1');
  const [table, ...rest] = words;
  if (verb === 'tables') return { type: 'tables' };
  if (table === undefined) return mistake(`${verb} needs the name of a table. Type help for the syntax.`);
  const [extra] = rest;
  if (extra !== undefined && (verb === 'describe' || verb === 'drop')) return surplus(verb, extra);
  if (verb === 'describe') return { type: 'describe', table };
  const exec = (command: object): Statement => ({ type: 'exec', commands: [{ tenantId, ...command }] });
  if (verb === 'drop') return exec({ type: 'DropTable', table });
  if (verb === 'table') return createTable(table, rest, exec);
  if (verb === 'index') return createIndex(table, rest, exec);
  return withRows(verb, table, rest, { tenantId, exec });
}

function createTable(table: string, words: readonly string[], exec: (command: object) => Statement): Statement {
  const at = words.indexOf('key');
  const columns: Record<string, string> = Object.create(null) as Record<string, string>;
  for (const word of at === -1 ? words : words.slice(0, at)) {
    const [name = '', type = '', ...more] = word.replace(/,$/, '').split(':');
    if (name === '' || type === '' || more.length > 0)
      return mistake(`"${word}" is not a valid column. Write name:type, as in id:int or name:text?`);
    if (name in columns) return mistake(`The column "${name}" is listed twice. Give each column its own name.`);
    columns[name] = type;
  }
  const [first] = Object.keys(columns);
  if (first === undefined)
    return mistake('A table needs at least one column. Example: table patients id:int name:text? key id');
  const key = at === -1 ? [first] : words.slice(at + 1).map((word) => word.replace(/,$/, ''));
  return exec({ type: 'CreateTable', table, columns: { ...columns }, primaryKey: key });
}

function createIndex(index: string, words: readonly string[], exec: (command: object) => Statement): Statement {
  const unique = words.at(-1) === 'unique';
  const [table, ...columns] = unique ? words.slice(0, -1) : words;
  if (table === undefined || columns.length === 0)
    return mistake('An index needs a table and at least one column. Example: index by_name patients name');
  return exec({ type: 'CreateIndex', table, index, columns, unique });
}

/** JSON objects each verb takes after the table. */
const objectsOf: Readonly<Record<string, readonly string[]>> = {
  insert: ['row'],
  upsert: ['row'],
  update: ['key', 'set'],
  delete: ['key'],
  get: ['key'],
};
const commandOf: Readonly<Record<string, string>> = {
  insert: 'Insert',
  upsert: 'Upsert',
  update: 'Update',
  delete: 'Delete',
};

function withRows(
  verb: string,
  table: string,
  words: readonly string[],
  context: { readonly tenantId: number; readonly exec: (command: object) => Statement },
): Statement {
  const names = verb === 'find' && words.length > 0 ? ['where'] : (objectsOf[verb] ?? []);
  const extra = words[names.length];
  if (extra !== undefined) return surplus(verb, extra);
  const values: Record<string, unknown> = {};
  for (const [i, name] of names.entries()) {
    const word = words[i];
    const needed = `${verb} needs the ${name} as a JSON object, as in {"id":1}. Type help for the syntax.`;
    if (word === undefined) return mistake(needed);
    const parsed = parseJson(word);
    if (!parsed.ok) return mistake(parsed.error);
    if (typeof parsed.value !== 'object' || parsed.value === null) return mistake(needed);
    values[name] = parsed.value;
  }
  const type = commandOf[verb];
  if (type !== undefined) return context.exec({ type, table, ...values });
  const where = verb === 'get' ? values['key'] : values['where'];
  const { tenantId } = context;
  return { type: 'query', query: where === undefined ? { tenantId, table } : { tenantId, table, where } };
}
