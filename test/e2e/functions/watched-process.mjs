// A process that enters handlers as a node does. It runs the scenarios that its arguments name, and prints each name that has passed.
// A termination that reached this file's own code would skip the rest of a scenario.
import assert from 'node:assert/strict';
import { AsyncLocalStorage } from 'node:async_hooks';
import { execFileSync } from 'node:child_process';
import { constants, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { runInThisContext } from 'node:vm';
import { Worker } from 'node:worker_threads';
import { activity, entryStates, words } from '../../../packages/app-runtime/dist/containment/activity.js';
import { enter, Owner } from '../../../packages/app-runtime/dist/containment/application-code.js';
import { handlerSandbox } from '../../../packages/app-runtime/dist/containment/application-sandbox.js';
import { containApplication } from '../../../packages/app-runtime/dist/containment/contain-application.js';
import { watchdog } from '../../../packages/app-runtime/dist/containment/watchdog.js';

const faults = [];
const end = (error) => {
  console.error(error);
  process.exit(70);
};
containApplication({ report: ({ message }) => faults.push(message), end, warn: end, endlessMs: 30 });

const sandbox = handlerSandbox();
const owner = new Owner('the functions module', 'handler');
const rounds = Number(process.env.ROUNDS ?? 40);
const ampleMs = 60_000;
const word = (name) => Atomics.load(activity, words[name]);

const run = (work, timeoutMs) =>
  sandbox.run(() => {
    enter(owner);
    work();
  }, timeoutMs);

const isTerminated = (work) => assert.notEqual(run(work, 5), 'done');

async function until(condition) {
  while (!condition()) await sleep(2);
}

function spin(ms = Infinity) {
  for (const endMs = performance.now() + ms; performance.now() < endMs;);
}

function recurse() {
  try {
    recurse();
  } catch {
    recurse();
  }
}

const scenarios = {
  async otherThreads() {
    const worker = new Worker('for (;;);', { eval: true });
    const before = process.cpuUsage();
    const cell = new Int32Array(new SharedArrayBuffer(4));
    const waitForWorker = () => {
      while (process.cpuUsage(before).user < 400_000) Atomics.wait(cell, 0, 0, 50);
    };
    assert.equal(run(waitForWorker, ampleMs), 'done');
    // From here on, the process cannot open a file.
    execFileSync('prlimit', [`--pid=${process.pid}`, '--nofile=3:']);
    assert.ok(sandbox.cpuMs() < 200, `the handler was charged ${sandbox.cpuMs()} ms`);
    await worker.terminate();
  },

  results() {
    assert.equal(
      run(() => assert.ok(word('entry') > 0), ampleMs),
      'done',
    );
    assert.throws(() => run(() => assert.fail('planted'), ampleMs), /planted/);
  },
  endless() {
    const storage = new AsyncLocalStorage();
    for (const step of [
      () => {},
      recurse,
      () => /^(a+)+$/.test(`${'a'.repeat(64)}!`),
      () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0),
      () => execFileSync('sleep', ['0.03']),
      () => runInThisContext('for (;;);', { timeout: ampleMs }),
      () => [2, 1].sort(() => spin()),
      () => new Promise(() => spin()),
      () => storage.run(1, spin),
      () => console.log(new Error('logged')),
    ]) {
      let hasLeft = false;
      isTerminated(() => {
        try {
          for (;;) step();
        } finally {
          hasLeft = true;
        }
      });
      assert.ok(!hasLeft, String(step));
    }
  },
  async queues() {
    for (const from of [setImmediate, setTimeout, process.nextTick, queueMicrotask]) {
      let count = 0;
      from(() => {
        for (const later of [setImmediate, setTimeout, process.nextTick, queueMicrotask]) later(() => count++);
        run(() => {}, ampleMs);
        isTerminated(spin);
        assert.equal(count++, 0);
      });
      await until(() => count === 5);
    }
  },
  race() {
    for (let round = 0; round < rounds; round++) {
      // It ends when the watchdog has claimed it, which is usually before the termination arrives.
      run(() => {
        while (word('entry') > entryStates.none);
      }, 1);
      spin(0.5);
      assert.equal(
        run(() => spin(0.2), ampleMs),
        'done',
      );
      // These are overdue from their start, so the watchdog meets them on any line.
      for (const endMs = performance.now() + 10; performance.now() < endMs;) run(() => spin((round % 8) / 200), 0);
    }
  },
  async lost() {
    // The end of an inner timeout cancels every termination, which now and then includes the watchdog's.
    const withTimeouts = () => {
      while (word('entry') > entryStates.none) assert.throws(() => runInThisContext('for (;;);', { timeout: 1 }));
    };
    for (let round = 0; round < rounds; round++) run(withTimeouts, 1);
    isTerminated(spin);
    await new Promise(setImmediate);
    scenarios.results();
    isTerminated(spin);
  },
  async late() {
    run(() => setTimeout(spin), ampleMs);
    await until(() => isTerminated(spin) ?? faults.length > 0);
    assert.match(faults.pop(), /was terminated/);
    isTerminated(spin);
  },
  async logged() {
    let logged;
    run(() => console.log((logged = new WeakRef({})).deref()), ampleMs);
    await sleep(5);
    globalThis.gc();
    assert.equal(logged.deref(), undefined);
  },
  async signal() {
    let signals = 0;
    process.once('SIGINT', () => signals++);
    assert.equal(
      run(() => execFileSync('sh', ['-c', `kill -INT ${process.pid}`]), ampleMs),
      'done',
    );
    await until(() => signals === 1);
  },
  async asleep() {
    await until(() => word('isAsleep') === 1);
    isTerminated(spin);
  },
  async stalledDisk() {
    const directory = mkdtempSync(join(tmpdir(), 'kimberlite-marker-'));
    // Opening a pipe blocks until it has a reader.
    const path = join(directory, 'pipe');
    execFileSync('mkfifo', [path]);
    watchdog.setMarkers({ path, lines: new Map([[owner.id, 'handler']]), died: [] });
    const kept = [];
    const grow = () => {
      spin(50);
      kept.push(Buffer.alloc(128 * 1_048_576, 1));
      spin();
    };
    assert.notEqual(run(grow, 500), 'done');
    isTerminated(spin);
    // A reader lets the write end, or the process could not exit.
    openSync(path, constants.O_RDWR);
    await sleep(20);
    rmSync(directory, { recursive: true, force: true, maxRetries: 3 });
  },
  async unwatched() {
    await watchdog.worker.terminate();
    isTerminated(spin);
  },
  gates() {
    for (const call of [() => setTimeout(() => {}), () => process.nextTick(() => {}), () => console.log('overdue')]) {
      let hasPassed = false;
      isTerminated(() => {
        spin(6);
        call();
        hasPassed = true;
      });
      assert.ok(!hasPassed, String(call));
    }
  },
  async output() {
    process.stdout._write = () => spin();
    assert.notEqual(
      run(() => console.log('cut short'), 50),
      'done',
    );
    delete process.stdout._write;
    await new Promise((resolve) => process.stdout.write('later\n', resolve));
  },
};

// A node has sockets that keep it running.
setInterval(() => {}, ampleMs);
await until(() => word('isTiming') === 1);
for (const name of process.argv.slice(2)) {
  await scenarios[name]();
  assert.deepEqual(faults, []);
  console.error(name);
}
process.exit(0);
