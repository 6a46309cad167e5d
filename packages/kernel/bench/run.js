// One size of the kernel's benchmark, in a process of its own, so that no size runs in the heap that another one left.
// Started by main.js with the number of rows; prints its figures as JSON.
import { constants, PerformanceObserver } from 'node:perf_hooks';
import { setImmediate as turn } from 'node:timers/promises';
import { encodeShapedCommand, joinCommands } from '../../wire/dist/client/index.js';
import { readCommands } from '../../wire/dist/index.js';
import { decode, encode, idempotencyWindowDefault, query, stateHash } from '../dist/index.js';
import { intKey } from '../../language/dist/packed/key.js';
import { newEdit, OrderedMap } from '../dist/storage/collections/ordered-map.js';
import {
  Driver,
  inBatches,
  insert,
  insertOnce,
  randomKeys,
  remove,
  Stopwatch,
  transaction,
  update,
  updateOnce,
} from './driver.js';

const rows = Number(process.argv[2]);
/** Commands of each kind that are timed, so that small tables are timed for long enough as well. */
const timed = 100_000;
/** Rows that come and go again in one round: a tenth of the table, which so keeps its size. */
const perRound = Math.max(1, Math.min(rows / 10, timed / 2));

const pauses = [];
const observer = new PerformanceObserver((list) => {
  for (const { duration, detail } of list.getEntries()) {
    if ((detail.flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) === 0) pauses.push(duration);
  }
});

function memoryBytes() {
  // Buffers are freed in the background after a collection, and at the latest by the next one.
  globalThis.gc();
  globalThis.gc();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

const watches = new Map();
function watch(name) {
  if (!watches.has(name)) watches.set(name, new Stopwatch());
  return watches.get(name);
}

/** The bare maps that do the same key writes: a mutable Map, and the kernel's own B+tree under one edit token for ever. */
class Bare {
  edit = newEdit();
  tree = OrderedMap.empty();
  map = new Map();
  /** The maps run after the kernel, which would otherwise pay for the collector's passes over their objects. */
  queued = [];

  queue(work) {
    this.queued.push(work);
  }

  run() {
    for (const work of this.queued.splice(0)) work();
  }

  set(keys, how) {
    const { edit } = this;
    watch(`tree ${how}`).run(keys.length, () => {
      for (const key of keys) this.tree = this.tree.set(intKey(key), key, edit);
    });
    watch(`map ${how}`).run(keys.length, () => {
      for (const key of keys) this.map.set(key, key);
    });
  }

  delete(keys) {
    watch('tree delete').run(keys.length, () => {
      for (const key of keys) this.tree = this.tree.delete(intKey(key), this.edit);
    });
    watch('map delete').run(keys.length, () => {
      for (const key of keys) this.map.delete(key);
    });
  }
}

/** Validates and applies, as a primary does with what it has decoded. */
function writes(driver, name, items, make) {
  inBatches(items, make, (raw) => watch(name).run(raw.length, () => driver.apply(raw)));
  stateHash(driver.state);
}

/** Decodes, validates and applies, as a backup does with a request. */
function fromWire(driver, name, keys, make) {
  inBatches(keys, make, (raw) => {
    const body = joinCommands(raw.map((command) => encodeShapedCommand(command)));
    watch(name).run(raw.length, () => driver.applyEntries(driver.entriesOf(readCommands(body).value.commands)));
  });
}

/** Applies commands that were validated before, as a primary does at commit. */
function validatedBefore(driver, keys) {
  inBatches(keys, insert, (raw) => {
    const entries = driver.entries(raw);
    watch('insert, validated before').run(raw.length, () => driver.applyEntries(entries));
  });
  writes(driver, 'delete', keys, remove);
}

function roundOfWrites(driver, bare, keys, fresh, round) {
  const existing = fresh.map((_, i) => keys[((round * perRound + i) * 7919) % keys.length]);
  writes(driver, 'insert', fresh, insert);
  bare.queue(() => bare.set(fresh, 'insert'));
  writes(driver, 'update', existing, update);
  bare.queue(() => bare.set(existing, 'update'));
  writes(driver, 'delete', fresh, remove);
  bare.queue(() => bare.delete(fresh));
  writes(driver, 'insert with id, window full', fresh, insertOnce);
  writes(driver, 'delete', fresh, remove);
  writes(driver, 'update with id, window full', existing, updateOnce);
  fromWire(driver, 'insert from the wire', fresh, insert);
  fromWire(driver, 'update from the wire', existing, update);
  writes(driver, 'delete', fresh, remove);
  validatedBefore(driver, fresh);
  const threes = existing.filter((_, i) => i % 8 === 0).map((key, i) => [key, existing[i], keys[i]]);
  writes(driver, 'transaction of 2 updates', threes, transaction);
}

function ask({ state }, asked) {
  if (!query(state, asked).ok) throw new Error('a query has an answer');
}

function reads(driver, bare, keys) {
  const asked = keys.slice(0, 50_000);
  for (let done = 0; done < timed; done += asked.length) {
    watch('point query').run(asked.length, () => {
      for (const id of asked) ask(driver, { tenantId: 1, table: 't', where: { id } });
    });
    bare.queue(() => {
      watch('tree get').run(asked.length, () => {
        for (const id of asked) bare.tree.get(intKey(id));
      });
    });
  }
}

function checkpoint({ state }) {
  const { size } = state.tables.ascend().value.rows;
  const chunks = watch('encode, rows').run(size, () => encode(state));
  const back = watch('decode, rows').run(size, () => decode(chunks));
  if (!back.ok || stateHash(back.value) !== stateHash(state)) throw new Error('what was encoded is decoded');
}

/** What an index costs a write, and gives a query. */
function indexed(driver, keys, fresh) {
  driver.apply([{ type: 'CreateIndex', tenantId: 1, table: 't', index: 'i', columns: ['value'] }]);
  driver.finishWork();
  const from = keys.slice(0, 2_000).map((id) => ({ gte: `value of ${id}` }));
  watch('index range of 100 rows').run(from.length, () => {
    for (const value of from) {
      ask(driver, { tenantId: 1, table: 't', where: { value }, orderBy: ['value'], limit: 100 });
    }
  });
  writes(driver, 'insert with an index', fresh, insert);
  writes(driver, 'delete with an index', fresh, remove);
}

/** Fills a window of one id per row, so that each new id evicts another. */
function fillWindow(driver, keys) {
  const idempotencyWindow = Math.min(keys.length, idempotencyWindowDefault);
  driver.apply([{ type: 'SetQuota', tenantId: 1, idempotencyWindow }]);
  inBatches(new Array(idempotencyWindow).fill(keys[0]), updateOnce, (raw) => driver.apply(raw));
}

function warmUp() {
  const all = randomKeys(20_000);
  const [keys, fresh] = [all.slice(0, 10_000), all.slice(10_000)];
  const [driver, bare] = [new Driver(), new Bare()];
  writes(driver, 'fill', keys, insert);
  bare.queue(() => bare.set(keys, 'fill'));
  fillWindow(driver, keys);
  for (let round = 0; round < 2; round++) roundOfWrites(driver, bare, keys, fresh, round);
  reads(driver, bare, keys);
  indexed(driver, keys, fresh);
  for (let i = 0; i < 5; i++) checkpoint(driver);
  bare.run();
  watches.clear();
}

async function main() {
  const rounds = Math.ceil(timed / perRound);
  const spare = Math.max(perRound, 40_000);
  const all = randomKeys(rows + spare);
  const [keys, fresh] = [all.slice(0, rows), all.slice(rows)];
  warmUp();
  const bytesBefore = memoryBytes();
  const driver = new Driver();
  inBatches(keys, insert, (raw) => driver.apply(raw));
  const bytesPerRow = Math.round((memoryBytes() - bytesBefore) / rows);
  const countedPerRow = Math.round((driver.state.usedBytes + driver.state.changeBytes) / rows);
  observer.observe({ entryTypes: ['gc'] });
  const bare = new Bare();
  bare.queue(() => bare.set(keys, 'fill'));
  fillWindow(driver, keys);
  for (let round = 0; round < rounds; round++) {
    roundOfWrites(driver, bare, keys, fresh.slice(0, perRound), round);
    await turn();
  }
  const longestPauseMs = Number(Math.max(0, ...pauses).toFixed(1));
  observer.disconnect();
  reads(driver, bare, keys);
  indexed(driver, keys, fresh.slice(0, 40_000));
  for (let size = 0; size < timed; size += rows) checkpoint(driver);
  bare.run();
  const figures = [...watches].map(([name, { operations, cpuSeconds, seconds }]) => {
    return { name, perCpuSecond: Math.round(operations / cpuSeconds), perSecond: Math.round(operations / seconds) };
  });
  console.log(JSON.stringify({ rows, bytesPerRow, countedPerRow, longestPauseMs, figures }));
}

await main();
