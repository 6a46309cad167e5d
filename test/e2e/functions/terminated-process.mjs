// A process that terminates loops over Node's APIs at seeded moments, and checks after each that Node still works.
// Its arguments are one of `modes`, a seed, the number of rounds, and optionally the names of the steps to use.
// Each round ends by printing `round N` to stdout and to stderr.
import assert from 'node:assert/strict';
import { AsyncLocalStorage, AsyncResource, createHook, executionAsyncId } from 'node:async_hooks';
import { createHash, randomBytes, randomUUID } from 'node:crypto';
import { channel } from 'node:diagnostics_channel';
import { EventEmitter } from 'node:events';
import { writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { PassThrough, Writable } from 'node:stream';
import { clearTimeout as importedClear, setTimeout as importedTimeout } from 'node:timers';
import { format, inspect } from 'node:util';
import { gzipSync } from 'node:zlib';
import { randomU32, seedRandom } from '../../../packages/base/dist/index.js';
import { enter, Owner, runAs } from '../../../packages/app-runtime/dist/containment/application-code.js';
import {
  handlerSandbox,
  watchEmbeddedHandlers,
} from '../../../packages/app-runtime/dist/containment/application-sandbox.js';
import { activity, words } from '../../../packages/app-runtime/dist/containment/activity.js';
import { containApplication } from '../../../packages/app-runtime/dist/containment/contain-application.js';

const [mode, seed, rounds, ...chosen] = process.argv.slice(2);
const random = seedRandom(Number(seed));
const below = (limit) => randomU32(random) % limit;
const require = createRequire(import.meta.url);
const nothing = () => {};
let playing = 'the start';

function fail(error) {
  writeSync(2, `\nfailed in ${playing}: ${error.stack}\n`);
  process.exit(70);
}

const storage = new AsyncLocalStorage();
const emitter = new EventEmitter();
const sink = new Writable({ write: (_chunk, _encoding, done) => done() });
const traced = channel('traced');
traced.subscribe(nothing);
/** Each has a list of its own in Node, so that setting and clearing timers reorders Node's queue of lists. */
const delaysMs = [1, 2, 3, 4, 5, 6];
const timers = [];
/** Modules that Node loads at their first use, each with a function that it exports. */
const unloaded = Object.entries({
  http2: 'connect',
  readline: 'createInterface',
  dgram: 'createSocket',
  tls: 'connect',
});
const loaded = [];

/** Each step may call `inner`, which runs the round's further steps. */
const steps = {
  snapshot: (inner) => inContext(inner),
  resource: (inner) => new AsyncResource('step').runInAsyncScope(inner),
  storage: (inner, i) => storage.run(i, inner),
  log: (_, i) => console.log('step', i),
  error: (_, i) => console.error({ i }),
  write: () => process.stdout.write('step\n'),
  cork(inner) {
    process.stdout.cork();
    inner();
    process.stdout.uncork();
  },
  stream: () => sink.write('step'),
  pipe: () => new PassThrough().end('step').read(),
  timeout(_, i) {
    clearTimeout(timers[i % 5]);
    timers[i % 5] = setTimeout(nothing, delaysMs[i % 6]);
  },
  imported: (_, i) => importedClear(importedTimeout(nothing, delaysMs[i % 6])),
  interval: (_, i) =>
    clearInterval(
      setInterval(nothing, 1e6 + (i % 9))
        .unref()
        .refresh(),
    ),
  immediate: () => clearImmediate(setImmediate(nothing)),
  signal: (_, i) => i < 200 && AbortSignal.timeout(delaysMs[i % 6]),
  tick: (_, i) => i < 2_000 && process.nextTick(nothing),
  microtask: (_, i) => i < 2_000 && queueMicrotask(nothing),
  promise: () => new Promise(nothing),
  event: (inner) => emitter.once('step', inner).emit('step'),
  channel: () => traced.publish(1),
  buffer: (_, i) => Buffer.concat([Buffer.from('x'.repeat(i % 13)), Buffer.allocUnsafe(3)]),
  crypto: () => createHash('sha256').update(randomUUID()).update(randomBytes(3)).digest('hex'),
  util: (inner) => format('%o', { [inspect.custom]: () => inspect(inner()) }),
  invalid: () => assert.throws(() => Buffer.alloc(-1)),
  url: (_, i) => structuredClone(new URL(`http://localhost/?i=${i}`).searchParams.get('i')),
  zlib: () => gzipSync('step'),
};

/** Starts a load so late that the timeout falls into it. */
function loadLate(dueMs) {
  const [name, exported] = unloaded.pop() ?? [];
  loaded.push(name === undefined ? () => new Response('') : () => assert.ok(require(`node:${name}`)[exported]));
  while (performance.now() < dueMs - 0.5);
  loaded.at(-1)();
}

const owner = new Owner('the functions module', 'handler');
const sandbox = handlerSandbox();
let lateTerminations = 0;

async function until(condition) {
  while (!condition()) await new Promise(setImmediate);
}

async function contain() {
  const report = ({ message }, error) => (/was terminated/.test(message) ? lateTerminations++ : fail(error));
  containApplication({ report, end: fail, warn: fail, endlessMs: 1 });
  await until(() => Atomics.load(activity, words.isTiming) === 1);
}

async function terminateHandler(loop, timeoutMs) {
  // Enter from a callback with a context, because Node checks its stack of contexts when such a callback returns.
  await new Promise((resolve) =>
    setImmediate(() => {
      const work = () => {
        enter(owner);
        loop();
      };
      assert.notEqual(sandbox.run(work, timeoutMs), 'done');
      sandbox.run(() => assert.equal(storage.getStore(), undefined), 60_000);
      resolve();
    }),
  );
}

async function terminateCallback(loop) {
  const before = lateTerminations;
  // A termination discards pending microtasks, so wait without any.
  await new Promise((resolve) => {
    const poll = () => (lateTerminations > before ? resolve() : setImmediate(poll));
    runAs(new Owner('the functions module', 'late').task, () => setTimeout(loop));
    poll();
  });
}

/** Without `isWatched`, the timeout of `vm` can fall into a load or an async hook. */
const modes = {
  node: { start: contain, terminate: terminateHandler, isWatched: true },
  late: { start: contain, terminate: terminateCallback, isWatched: true },
  embedded: { start: watchEmbeddedHandlers, terminate: terminateHandler, isWatched: true },
  vm: { start: nothing, terminate: terminateHandler, isWatched: false },
};

async function checkNode(stackTraceLimit) {
  assert.equal(Error.stackTraceLimit, stackTraceLimit);
  assert.equal(Buffer.allocUnsafe(8).byteOffset % 8, 0);
  assert.notEqual(randomUUID(), randomUUID());
  for (const use of loaded) use();
  let inits = 0;
  const hook = createHook({ init: () => inits++ }).enable();
  const resource = new AsyncResource('check');
  hook.disable();
  if (isWatched) assert.equal(inits, 1, 'a new async hook is not called');
  assert.equal(resource.runInAsyncScope(executionAsyncId), resource.asyncId());
  const schedulers = [process.nextTick, setImmediate, ...delaysMs.map((ms) => (run) => setTimeout(run, ms))];
  const stores = await Promise.all(
    schedulers.map((schedule, i) => new Promise((done) => storage.run(i, schedule, () => done(storage.getStore())))),
  );
  assert.deepEqual(stores, [...schedulers.keys()]);
}

const print = (stream, text) => new Promise((resolve) => stream.write(text, resolve));

// The process runs out of work if a timer or write that it awaits is lost.
process.on('beforeExit', () => fail(new Error('a callback was never called')));
const { start, terminate, isWatched } = modes[mode];
await start();
const inContext = runAs(owner.task, AsyncLocalStorage.snapshot);
const names = chosen.length > 0 ? chosen : Object.keys(steps);
for (let round = 0; round < Number(rounds); round++) {
  const picked = [names[round % names.length], ...Array.from({ length: below(3) }, () => names[below(names.length)])];
  const timeoutMs = 1 + below(8);
  playing = `round ${round} (${picked}, ${timeoutMs} ms)`;
  const step = (i, depth) => depth < picked.length && steps[picked[depth]](() => step(i, depth + 1), i);
  const loop = () => {
    if (isWatched && round % 5 === 4 && loaded.length < 5) loadLate(performance.now() + timeoutMs);
    for (let i = 0; ; i++) for (let depth = 0; depth < picked.length; depth++) step(i, depth);
  };
  const { stackTraceLimit } = Error;
  await terminate(loop, timeoutMs);
  await checkNode(stackTraceLimit).catch(fail);
  await Promise.all([process.stdout, process.stderr].map((stream) => print(stream, `\nround ${round}\n`)));
}
process.exit(0);
