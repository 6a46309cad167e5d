// Measures `kimberlite/testing` in fresh processes: node packages/testing/bench/start.js
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const processes = 9;

async function measureOnce() {
  const figures = {};
  const timed = async (name, work) => {
    const startMs = performance.now();
    const result = await work();
    figures[name] = performance.now() - startMs;
    return result;
  };
  const { startDatabase } = await timed('import', () => import('../dist/index.js'));
  const db = await timed('first start in memory', () => startDatabase());
  await timed('first write', () => db.createTenant({ tenantId: 1, name: 'clinic' }));
  await timed('close', () => db.close());
  await (await timed('second start in memory', () => startDatabase())).close();
  const directory = mkdtempSync(join(tmpdir(), 'kimberlite-bench-'));
  try {
    await (await timed('start on a new directory', () => startDatabase({ directory }))).close();
    await (await timed('restart on that directory', () => startDatabase({ directory }))).close();
  } finally {
    rmSync(directory, { recursive: true });
  }
  return figures;
}

if (process.argv[2] === '--once') console.log(JSON.stringify(await measureOnce()));
else {
  const run = () => JSON.parse(execFileSync(process.execPath, [fileURLToPath(import.meta.url), '--once']));
  const runs = Array.from({ length: processes }, run);
  for (const name of Object.keys(runs[0])) {
    const ms = runs.map((figures) => Math.round(figures[name])).sort((a, b) => a - b);
    console.log(`${name}: median ${ms[processes >> 1]} ms (${ms[0]} to ${ms.at(-1)})`);
  }
}
