// Whether it would pay to apply commands in worker threads, a tenant's state in each: what the thread of the replica would
// be relieved of, against what it takes to hand a request over and to take the reply back.
//
//   node test/bench/apply-elsewhere.mjs [--commands 200000] [--value-bytes 100] [--json]
//
// All figures are processor microseconds a command of this thread (Linux only: /proc/self/task), but for roundTripUs: how long
// a request is away. here: applied in this thread. cloned: the body and the reply as messages, which are structured clones.
// shared: both copied through a SharedArrayBuffer, with Atomics to wake the other side. cloneState: a structured clone of the
// rows as plain objects, what it would take to show a state to another thread, once, by the row.
import { readFileSync } from 'node:fs';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { createKernelStateMachine, encodeCommands } from '@kimberlite/wire';
import { readArguments } from '../e2e/fuzz/processes.mjs';

const sharedBytes = 4_194_304;
const headerBytes = 16;

/** Applies what it is given, one request an op. */
class Replica {
  constructor() {
    this.machine = createKernelStateMachine();
    this.state = this.machine.initial();
    this.op = 0;
  }

  apply(body) {
    this.op += 1;
    const request = { op: this.op, timestamp: this.op, client: 'c'.repeat(32), session: 1, checksum: '', body };
    const applied = this.machine.apply(this.state, request);
    this.state = applied.state;
    return applied.reply;
  }
}

if (isMainThread) await main();
else serve();

function serve() {
  const replica = new Replica();
  const { shared } = workerData;
  if (shared === null) return void parentPort.on('message', (body) => parentPort.postMessage(replica.apply(body)));
  const [flags, bytes] = [new Int32Array(shared, 0, 4), new Uint8Array(shared, headerBytes)];
  for (;;) {
    Atomics.wait(flags, 0, 0);
    const reply = replica.apply(bytes.slice(0, flags[1]));
    bytes.set(reply);
    flags[1] = reply.length;
    Atomics.store(flags, 0, 0);
    Atomics.store(flags, 2, 1);
    Atomics.notify(flags, 2);
  }
}

async function main() {
  const options = readArguments({ commands: 200_000, valueBytes: 100, json: false });
  const rows = [];
  for (const perRequest of [1, 16, 256]) {
    const bodies = requests(perRequest === 1 ? options.commands / 4 : options.commands, perRequest, options.valueBytes);
    const here = await measured(bodies, perRequest, inThisThread());
    const cloned = await measured(bodies, perRequest, byMessages());
    const shared = await measured(bodies, perRequest, bySharedMemory());
    rows.push({
      perRequest,
      here: here.us,
      cloned: cloned.us,
      clonedRoundTripUs: cloned.roundTripUs,
      shared: shared.us,
      sharedRoundTripUs: shared.roundTripUs,
    });
  }
  const cloneStateUs = cloneState(options.valueBytes);
  if (options.json) process.stdout.write(`${JSON.stringify({ rows, cloneStateUs })}\n`);
  else {
    console.table(rows);
    process.stdout.write(`a structured clone of a state: ${cloneStateUs} microseconds a row\n`);
  }
  process.exit(0);
}

function requests(commands, perRequest, valueBytes) {
  const table = { tenantId: 1, table: 't' };
  const setup = [
    { type: 'CreateTenant', tenantId: 1, name: 'one' },
    { type: 'CreateTable', ...table, columns: { id: 'int', value: 'text' }, primaryKey: ['id'] },
  ];
  const bodies = [encodeCommands(setup)];
  const value = 'x'.repeat(valueBytes);
  for (let first = 0; first < commands; first += perRequest) {
    const some = Array.from({ length: perRequest }, (_, i) => {
      // Scattered keys, half of them there already.
      const id = ((first + i) * 7919) % (commands / 2);
      return { type: 'Upsert', ...table, row: { id, value } };
    });
    bodies.push(encodeCommands(some));
  }
  return bodies;
}

/** Nanoseconds for which this thread has had a processor. */
function threadNs() {
  return Number(readFileSync(`/proc/self/task/${process.pid}/schedstat`, 'utf8').split(' ')[0]);
}

async function measured(bodies, perRequest, { apply, end }) {
  // The first half warms up.
  const half = Math.floor(bodies.length / 2);
  for (const body of bodies.slice(0, half)) await apply(body);
  const began = { ns: threadNs(), at: performance.now() };
  for (const body of bodies.slice(half)) await apply(body);
  const count = bodies.length - half;
  const us = (threadNs() - began.ns) / 1000 / count / perRequest;
  const roundTripUs = ((performance.now() - began.at) * 1000) / count;
  await end();
  return { us: round(us), roundTripUs: round(roundTripUs) };
}

function inThisThread() {
  const replica = new Replica();
  return { apply: async (body) => replica.apply(body), end: async () => {} };
}

function byMessages() {
  const worker = new Worker(new URL(import.meta.url), { workerData: { shared: null } });
  let resolve;
  worker.on('message', (reply) => resolve(reply));
  const apply = (body) =>
    new Promise((done) => {
      resolve = done;
      worker.postMessage(body);
    });
  return { apply, end: () => worker.terminate() };
}

function bySharedMemory() {
  const shared = new SharedArrayBuffer(sharedBytes);
  const worker = new Worker(new URL(import.meta.url), { workerData: { shared } });
  const [flags, bytes] = [new Int32Array(shared, 0, 4), new Uint8Array(shared, headerBytes)];
  const apply = async (body) => {
    bytes.set(body);
    flags[1] = body.length;
    Atomics.store(flags, 2, 0);
    Atomics.store(flags, 0, 1);
    Atomics.notify(flags, 0);
    const answered = Atomics.waitAsync(flags, 2, 0);
    if (answered.async) await answered.value;
    return bytes.slice(0, flags[1]);
  };
  return { apply, end: () => worker.terminate() };
}

function cloneState(valueBytes) {
  const count = 50_000;
  const rows = new Map(
    Array.from({ length: count }, (_, id) => [id, { id, value: 'x'.repeat(valueBytes), version: id }]),
  );
  structuredClone(rows);
  const began = threadNs();
  structuredClone(rows);
  return round((threadNs() - began) / 1000 / count);
}

function round(number) {
  return Math.round(number * 100) / 100;
}
