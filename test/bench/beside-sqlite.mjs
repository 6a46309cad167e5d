// An in-memory `sqlite3` shell, and the timing of a query beside it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';

export const round = (value) => Number(value.toPrecision(3));
export const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

export async function timed(work) {
  const beganMs = performance.now();
  await work();
  return performance.now() - beganMs;
}

export function startSqlite() {
  const child = spawn('sqlite3', ['-json', '-bail', ':memory:'], { stdio: ['pipe', 'pipe', 'inherit'] });
  const ended = once(child, 'close').then(() => Promise.reject(new Error('sqlite3 ended')));
  ended.catch(() => {});
  child.stdout.setEncoding('utf8');
  const ask = (sql) => {
    const answered = new Promise((resolve) => {
      let text = '';
      child.stdout.on('data', (part) => {
        text += part;
        if (!text.endsWith('end\n')) return;
        child.stdout.removeAllListeners('data');
        resolve(text.slice(0, -4));
      });
    });
    child.stdin.write(`${sql};\n.print end\n`);
    return Promise.race([answered, ended]);
  };
  return { ask, close: () => child.stdin.end() };
}

/** Medians of alternating runs. The round trip is a `get` of the row with `id` 1. SQLite's time excludes that of `select 1`. */
export async function timeBoth(table, query, sqlite, sql, repeats) {
  const works = [
    () => table.query(query),
    () => table.get({ id: 1 }),
    () => sqlite.ask(sql),
    () => sqlite.ask('select 1'),
  ];
  const times = works.map(() => []);
  for (let i = 0; i < repeats; i++) for (const [j, work] of works.entries()) times[j].push(await timed(work));
  const [ownMs, roundTripMs, shellMs, pipeMs] = times.map(median);
  return { ownMs, roundTripMs, sqliteMs: shellMs - pipeMs };
}
