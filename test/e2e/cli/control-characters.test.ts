import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from '@kimberlite/client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { showLine } from '../../../packages/cli/src/dev/node-lines.ts';
import { processTerminal } from '../../../packages/cli/src/terminal.ts';
import { createLogger } from '../../../packages/node/src/logging/logger.ts';
import { cliInProcess, startCli } from '../../support/cli.ts';
import { startCluster, type TestCluster } from '../../support/cluster.ts';

const text = 'é\nforged\r\u001b[31m\u0007\u007f\u009b\u202e\u2066\u2028';
const at = { tenantId: 1, table: 't' };
const insert = { type: 'Insert', ...at, row: { id: text } } as const;

function expectInert(output: string): void {
  expect(output).toContain('forged');
  expect(output).not.toMatch(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202e\u2066\u2028]|^forged/m);
}

let cluster: TestCluster;
let env: Record<string, string>;
let insertOp: number;
beforeAll(async () => {
  cluster = await startCluster({ nodes: 1 });
  env = { KIMBERLITE_ENDPOINTS: cluster.endpoints.join() };
  await using db = await connect({ endpoints: cluster.endpoints });
  await db.createTenant({ tenantId: 1, name: 'one' });
  await db
    .tenant(1)
    .createTable('t', { columns: { id: 'text', note: { type: 'text', default: text } }, primaryKey: ['id'] });
  insertOp = (await db.exec(insert)).op;
}, 300_000);
afterAll(() => cluster?.destroy());

test.each([
  ['exec -', insert],
  ['exec -', { type: 'Query', ...at }],
  ['import -', insert],
  ['repl', insert],
  ['repl', at],
  ['repl', { ...at, where: { [text]: 1 } }],
  ['query -', at],
  ['query -', { ...at, where: { [text]: 1 } }],
  ['describe t', null],
])('%s keeps a value on one line, as text and as JSON (case %#)', async (typed, input) => {
  for (const flags of [[], ['--json']]) {
    const { out, err } = await cliInProcess([...typed.split(' '), ...flags], { env, stdin: JSON.stringify(input) });
    expectInert(out + err);
    expect(out + err).not.toMatch(/^\s*forged/m);
    if (flags.length > 0) expect(JSON.stringify(JSON.parse(out))).toContain('\u007f\u009b\u202e');
  }
});

test.each(['describe', 'verify', 'import', 'bench --mode', 'config check'])(
  '%s escapes a bad argument',
  async (typed) => {
    expectInert((await cliInProcess([...typed.split(' '), text], { env })).err);
  },
);

test('export and inspect escape values without changing them', async () => {
  const { out } = await cliInProcess(['export'], { env });
  expectInert(out);
  expect(JSON.parse(out.trim().split('\n').at(-1) ?? '').row.id).toBe(text);
  const file = join(cluster.directory, 'all.jsonl');
  await cliInProcess(['export', '--out', file], { env });
  expect(readFileSync(file, 'utf8')).toBe(out);
  const inspected = await cliInProcess(['inspect', 'op', String(insertOp), join(cluster.directory, 'node-0')]);
  expectInert(inspected.out);
  expect(JSON.parse(inspected.out).requests[0].commands[0].row.id).toBe(text);
});

test('watch escapes values in a real process', async () => {
  const watch = startCli(['watch', 't', '--from', '0'], { env });
  await watch.prints('}\n');
  expectInert(watch.out);
  expect(JSON.parse(watch.out.slice(watch.out.indexOf('{'))).id).toBe(text);
});

test('a log line is escaped without loss, also when dev shows it', () => {
  const lines: string[] = [];
  const to = { write: (line: string) => void lines.push(line) };
  createLogger({ level: 'info', replica: 0, position: () => undefined, to }).write('warn', text, { name: text });
  const logged = lines.join('');
  expectInert(logged);
  expect(logged).toMatch(/}\n$/);
  expect(JSON.parse(logged)).toMatchObject({ msg: text, name: text });
  expectInert(showLine(0, logged, { levelMin: 0, colors: processTerminal().colors }) ?? '');
});
