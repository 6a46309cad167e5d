// Commands per CPU second on a backup: it decodes, validates and applies each request, and encodes the reply. The mix
// `range` answers queries for ten rows instead.
//
//   npm run bench -- apply-rate [--against BUILT_CHECKOUT] [--mixes transfer,upsert] [--per-request 100] [--rounds 5]
//
// Each build encodes the commands as its SDK would. With --against, the two builds alternate, each in a process of its own.
import { execFileSync } from 'node:child_process';
import { join, resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';

const accounts = 100_000;
const tenantId = 1;
let seed = 1;
const pick = () => (seed = (Math.imul(seed, 1_103_515_245) + 12_345) >>> 1) % accounts;
let serial = 0;

const account = (type, id, more) => ({ type, table: 'accounts', key: { id }, ...more });
const mixes = {
  transfer: () => ({
    type: 'Transaction',
    commands: [
      account('Increment', pick(), { add: { balance: -1 }, where: { balance: { gte: 1 } } }),
      account('Increment', pick(), { add: { balance: 1 } }),
    ],
  }),
  'transfer-rejected': () => {
    const where = { balance: { lte: pick() % 10 === 0 ? 0 : 2e9 } };
    const debit = account('Increment', pick(), { add: { balance: -1 } });
    return { type: 'Transaction', commands: [debit, account('Increment', pick(), { add: { balance: 1 }, where })] };
  },
  upsert: () => ({ type: 'Upsert', table: 'accounts', row: { id: pick(), balance: 1e9 } }),
  'insert-indexed': () => ({
    type: 'Insert',
    table: 'orders',
    row: { customer: pick(), note: `order ${serial}`, items: [{ sku: `sku-${pick()}`, count: 2 }] },
    idempotencyId: `order-${serial++}`,
  }),
  claim: () =>
    serial++ % 2 === 0
      ? { type: 'Insert', table: 'jobs', row: { id: serial, state: 'ready' } }
      : {
          type: 'UpdateWhere',
          table: 'jobs',
          where: { state: 'ready' },
          set: { state: 'taken' },
          limit: 1,
          returning: true,
        },
  publish: () => ({ type: 'Publish', topic: `room-${pick() % 100}`, message: { from: pick(), text: 'hello, world' } }),
  range: () => ({ table: 'accounts', where: { id: { gte: pick() } }, orderBy: ['id'], limit: 10 }),
};

const orders = { id: { type: 'int', generated: 'id' }, customer: 'int', note: 'text', items: 'json' };
const setUp = [
  { type: 'CreateTenant', name: 'bank' },
  { type: 'CreateTable', table: 'accounts', columns: { id: 'int', balance: 'int' }, primaryKey: ['id'] },
  { type: 'CreateTable', table: 'orders', columns: orders, primaryKey: ['id'] },
  { type: 'CreateIndex', table: 'orders', index: 'by_customer', columns: ['customer'] },
  { type: 'CreateTable', table: 'jobs', columns: { id: 'int', state: 'text' }, primaryKey: ['id'] },
  { type: 'CreateIndex', table: 'jobs', index: 'by_state', columns: ['state'] },
  ...Array.from({ length: accounts / 5000 }, (_, chunk) => ({
    type: 'InsertMany',
    table: 'accounts',
    rows: Array.from({ length: 5000 }, (_, i) => ({ id: chunk * 5000 + i, balance: 1e9 })),
  })),
];

async function measure(root, mix, perRequest) {
  const load = (path) => import(pathToFileURL(join(root, 'packages', path)).href);
  const [{ protocolVersion }, wire, client] = await Promise.all(
    ['base/dist/index.js', 'wire/dist/index.js', 'wire/dist/client/index.js'].map(load),
  );
  const encode = (given) => {
    const command = { tenantId, ...given };
    const short = (client.encodeShapedCommand ?? client.encodeCompactCommand)(command);
    return short ?? client.encodeCommand(client.validate(command).value);
  };
  const machine = wire.createKernelStateMachine();
  let state = machine.initial();
  let op = 0;
  const apply = (body) => {
    const request = { op: ++op, timestamp: 1.7e15 + op * 1000, client: 'c', session: 1, body, checksum: '' };
    request.version = protocolVersion;
    const applied = machine.apply(state, request);
    state = applied.state;
  };
  for (const command of setUp) apply(client.joinCommands([encode(command)]));
  const request = () => client.joinCommands(Array.from({ length: perRequest }, () => encode(mixes[mix]())));
  const query = () => (client.encodeShapedQuery ?? client.encodeQuery)({ tenantId, ...mixes[mix]() });
  const answer = (body) => machine.query(state, body);
  const [make, handle, each] = mix === 'range' ? [query, answer, 1] : [request, apply, perRequest];
  if (mix === 'range' && !client.decodeQueryAnswer(answer(query())).value.ok) throw new Error('the query was rejected');
  const run = (commands) => {
    const bodies = Array.from({ length: commands / each }, make);
    const before = process.cpuUsage();
    for (const body of bodies) handle(body);
    const { user, system } = process.cpuUsage(before);
    return (commands * 1e6) / (user + system);
  };
  run(50_000);
  const rate = run(100_000);
  if (mix !== 'transfer-rejected' && state.metrics.rejected > 0) throw new Error(`${mix}: commands were rejected`);
  return rate;
}

const text = (fallback) => ({ type: 'string', default: fallback });
const { values: flags } = parseArgs({
  options: {
    against: text(''),
    mixes: text(Object.keys(mixes).join()),
    'per-request': text('100'),
    rounds: text('5'),
    only: text(''),
  },
});
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

if (flags.only !== '') console.log(await measure(resolve(flags.only), flags.mixes, Number(flags['per-request'])));
else {
  const script = fileURLToPath(import.meta.url);
  const roots = [join(script, '../../..'), ...(flags.against === '' ? [] : [resolve(flags.against)])];
  for (const mix of flags.mixes.split(',')) {
    const args = (root) => [script, '--only', root, '--mixes', mix, '--per-request', flags['per-request']];
    const rounds = Array.from({ length: Number(flags.rounds) }, () =>
      roots.map((root) => Number(execFileSync(process.execPath, args(root), { encoding: 'utf8' }))),
    );
    const rates = roots.map((_, i) => Math.round(median(rounds.map((round) => round[i]))));
    const ratio = roots.length > 1 ? `, ratio ${median(rounds.map(([own, other]) => own / other)).toFixed(2)}` : '';
    console.log(`${mix}: ${rates.join(' against ')} per CPU second${ratio}`);
  }
}
