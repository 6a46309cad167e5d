// The client of one system in wholesale.mjs. It answers each message of its parent: a load to measure, 'killPrimary' or 'check'.
import assert from 'node:assert/strict';
import { on } from 'node:events';
import { closedLoop } from './closed-loop.mjs';
import { range } from './servers.mjs';
import { districts, systems, warehouses } from './wholesale-systems.mjs';

const options = JSON.parse(process.argv[2]);
assert.ok(Object.hasOwn(systems, options.system), `unknown system ${options.system}; known: ${Object.keys(systems)}`);
const messages = on(process, 'message');
// The systems stop their servers on `exit`.
for (const event of ['SIGINT', 'SIGTERM', 'disconnect']) process.on(event, () => process.exit(1));

const upTo = (max) => 1 + Math.floor(Math.random() * max);
/** TPC-C's non-uniform choice. */
const skewed = (span, max) => (((upTo(span) - 1) | (upTo(max) - 1)) % max) + 1;

const { call, sum, processes, countCheckpoints, killPrimary, pause, resume } = await systems[options.system](options);
const failures = {};
let orders = 0;
for await (const [message] of messages) {
  await resume?.();
  const answer = await (typeof message === 'string' ? { check, killPrimary }[message]() : measure(message));
  pause?.();
  process.send(answer);
}

async function measure(load) {
  return { ...(await closedLoop(callNext, load, processes)), ...(await countCheckpoints?.()) };
}

function nextCall() {
  const [w, d, c] = [upTo(warehouses), upTo(districts), skewed(1024, options.customers)];
  const percent = upTo(100);
  if (percent <= 45) {
    const lines = range(4 + upTo(11)).map(() => [skewed(8192, options.items), upTo(10)]);
    // In the order of items, so that PostgreSQL's locks cannot deadlock.
    return ['newOrder', { w, d, c, lines: lines.sort(([a], [b]) => a - b) }];
  }
  if (percent <= 88) return ['payment', { w, d, c, amount: upTo(5000) }];
  if (percent <= 92) return ['delivery', { w }];
  return percent <= 96 ? ['status', { w, d, c }] : ['stockLevel', { w, d }];
}

async function callNext() {
  const [name, input] = nextCall();
  try {
    await call(name, input);
  } catch (error) {
    const kind = `${name} ${error.code}`;
    failures[kind] = (failures[kind] ?? 0) + 1;
    return false;
  }
  if (name === 'newOrder') orders++;
  return true;
}

/** Returns the number of failed calls of each kind. */
async function check() {
  const paid = await sum('history', 'amount');
  assert.equal(await sum('warehouse', 'ytd'), paid, 'the warehouses have every payment');
  assert.equal(await sum('district', 'ytd'), paid, 'the districts have every payment');
  assert.equal(await sum('district', 'next'), warehouses * districts + orders, 'every order has taken one number');
  assert.equal(await sum('stock', 'sold'), await sum('line', 'qty'), 'the stock has every order line');
  return failures;
}
