// SQLite and Maps behind as much of a handler's `tx` as the loads need. They may assume that a load uses each method of a table with
// the same columns every time, and that a query compares one column.
import { onThread } from './on-thread.mjs';

const { entries, fromEntries, keys, values } = Object;

function plainSystem(load, createTable, atomically) {
  const tables = fromEntries(entries(load.tables).map(([name, table]) => [name, createTable(name, table)]));
  for (const [name, table] of entries(tables)) {
    table.query = (query) => {
      const rows = table.find(query);
      for (const relation in query.with) for (const row of rows) row[relation] = related(name, row, relation);
      return { rows };
    };
    const { count = 0, rowAt } = load.tables[name];
    atomically(() => {
      for (let i = 0; i < count; i++) table.insert(rowAt(i));
    });
  }

  /** The row that a reference leads to, or the rows of the table `relation` that refer to this one. */
  function related(name, row, relation) {
    const { references, primaryKey } = load.tables[name];
    const to = references[relation];
    if (to !== undefined) return tables[to.table].get({ [load.tables[to.table].primaryKey[0]]: row[to.columns[0]] });
    const from = values(load.tables[relation].references).find(({ table }) => table === name);
    return tables[relation].find({ where: { [from.columns[0]]: row[primaryKey[0]] } });
  }

  const context = { tx: { table: (name) => tables[name] } };
  function answer([name, input]) {
    const { kind, handler } = load.functions[name];
    const result = kind === 'query' ? handler(context, input) : atomically(() => handler(context, input));
    return Buffer.from(JSON.stringify(result));
  }
  return (calls) => {
    const { result, us } = onThread(() => calls.map(answer));
    return { us, answerAt: (i) => JSON.parse(result[i]) };
  };
}

/** The types that SQLite lacks. */
const conversions = {
  timestamp: { write: (date) => date.getTime(), read: (ms) => new Date(ms) },
  json: { write: JSON.stringify, read: JSON.parse },
};

function schemaSql(name, { columns, primaryKey, references = {}, indexes = {} }) {
  const parts = [
    ...entries(columns).map(([column, type]) => `${column} ${type === 'int' || type === 'timestamp' ? 'int' : 'text'}`),
    `primary key (${primaryKey})`,
    ...values(references).map((to) => `foreign key (${to.columns}) references ${to.table}`),
  ];
  // Kimberlite keeps an index for each reference.
  const referring = values(references).map((to) => to.columns);
  const indexed = [...values(indexes), ...referring.filter(([first]) => first !== primaryKey[0])];
  return [
    `create table ${name} (${parts}) without rowid`,
    ...indexed.map((list, i) => `create index ${name}_${i} on ${name} (${list})`),
  ].join(';');
}

function sqliteTable(db, name, table) {
  db.exec(schemaSql(name, table));
  const converted = entries(table.columns).filter(([, type]) => type in conversions);
  const cells =
    converted.length === 0
      ? values
      : (row) => keys(row).map((column) => conversions[table.columns[column]]?.write(row[column]) ?? row[column]);
  function read(row) {
    for (const [column, type] of converted) row[column] = conversions[type].read(row[column]);
    return row;
  }
  const matching = (columns) => `where ${columns.map((column) => `${column} = ?`).join(' and ')}`;
  const byKey = matching(table.primaryKey);
  const prepared = {};
  return {
    get(key) {
      prepared.get ??= db.prepare(`select * from ${name} ${byKey}`);
      return read(prepared.get.get(...values(key)));
    },
    insert(row) {
      prepared.insert ??= db.prepare(`insert into ${name} (${keys(row)}) values (${keys(row).fill('?')})`);
      prepared.insert.run(...cells(row));
    },
    update(key, set) {
      prepared.update ??= db.prepare(`update ${name} set ${keys(set).map((column) => `${column} = ?`)} ${byKey}`);
      prepared.update.run(...cells(set), ...values(key));
    },
    increment(key, add) {
      prepared.add ??= db.prepare(
        `update ${name} set ${keys(add).map((column) => `${column} = ${column} + ?`)} ${byKey}`,
      );
      prepared.add.run(...values(add), ...values(key));
    },
    find({ where, orderBy, limit = -1 }) {
      prepared.find ??= db.prepare(`select * from ${name} ${matching(keys(where))}
        order by ${orderBy?.map(({ column, direction }) => `${column} ${direction}`) ?? table.primaryKey} limit ${limit}`);
      return prepared.find.all(...values(where)).map(read);
    },
  };
}

/** @type {import('./loads.mjs').System} */
export async function sqlite(load) {
  const { DatabaseSync } = await import('node:sqlite');
  const db = new DatabaseSync(':memory:');
  const [begin, commit] = [db.prepare('begin'), db.prepare('commit')];
  function atomically(work) {
    begin.run();
    const result = work();
    commit.run();
    return result;
  }
  return plainSystem(load, (name, table) => sqliteTable(db, name, table), atomically);
}

/** It keeps no indexes. The loads that query do not write, and have inserted their rows in ascending order. */
function mapTable(_name, { primaryKey }) {
  const rows = new Map();
  const keyOf = (row) => primaryKey.map((column) => row[column]).join();
  let groups;
  function groupBy(column) {
    const found = new Map();
    for (const row of rows.values()) found.set(row[column], [...(found.get(row[column]) ?? []), row]);
    return found;
  }
  return {
    get: (key) => ({ ...rows.get(keyOf(key)) }),
    insert: (row) => rows.set(keyOf(row), row),
    update: (key, set) => Object.assign(rows.get(keyOf(key)), set),
    increment(key, add) {
      const row = rows.get(keyOf(key));
      for (const column in add) row[column] += add[column];
    },
    find({ where, orderBy, limit }) {
      groups ??= groupBy(keys(where)[0]);
      const group = groups.get(values(where)[0]) ?? [];
      return orderBy?.[0].direction === 'desc' ? group.slice(-limit).toReversed() : group.slice(0, limit);
    },
  };
}

/** @type {import('./loads.mjs').System} */
export const maps = async (load) => plainSystem(load, mapTable, (work) => work());
