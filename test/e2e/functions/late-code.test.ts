import { fork } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../support/ports.ts';
import { until } from '../../support/wait.ts';

// Containment changes a process for good, so these tests run it in a process of its own, without a cluster.

interface Fault {
  readonly name?: string;
  readonly message: string;
  readonly stack?: string;
}

interface Reply {
  readonly value?: unknown;
  readonly thrown?: string;
}

/** The short limit keeps the tests of endless callbacks quick. */
function startContained(options: object = { endlessMs: 100 }) {
  const child = fork(new URL('contained-process.mjs', import.meta.url), [JSON.stringify(options)], {
    execArgv: [],
    silent: true,
  });
  const faults: Fault[] = [];
  let errors = '';
  child.stderr?.on('data', (text) => {
    errors += text;
  });
  child.on('message', ({ fault, reply }: { readonly fault?: Fault; readonly reply?: Reply }) =>
    fault === undefined ? child.emit('reply', reply) : faults.push(fault),
  );
  const closed = once(child, 'close').then(([code]) => ({ code, errors }));
  /** Runs code as the function of that name, or with null as the node. */
  const run = async (name: string | null, code: string): Promise<Reply> => {
    child.send({ name, code }, () => {});
    const ended = closed.then((end) => Promise.reject(new Error(`the process ended: ${JSON.stringify(end)}`)));
    return (await Promise.race([once(child, 'reply'), ended]))[0];
  };
  const faultsOf = (name: string | undefined): Fault[] => faults.filter((fault) => fault.name === name);
  const firstFault = async (name: string | undefined): Promise<Fault | undefined> => {
    await until(`a fault of ${name}`, async () => (await run(null, '')) && faultsOf(name).length > 0);
    return faultsOf(name)[0];
  };
  const holds = (condition: string): Promise<void> =>
    until(condition, async () => (await run(null, `return ${condition}`)).value === true);
  return { child, closed, run, faultsOf, firstFault, holds };
}

const { child, run, faultsOf, firstFault, holds } = startContained();
afterAll(() => void child.kill('SIGKILL'));

const closedPort = await freePort();
const boom = '() => { throw new Error("boom"); }';
const spin = '() => { for (;;); }';
const sleep = 'require("node:timers/promises").setTimeout';

test.each([
  ['a timer', `setTimeout(${boom})`, 'boom'],
  ['an immediate', `setImmediate(${boom})`, 'boom'],
  ['a tick', `process.nextTick(${boom})`, 'boom'],
  ['a microtask', `queueMicrotask(${boom})`, 'boom'],
  ['a promise after a timer', `${sleep}(1).then(() => Promise.reject("text"))`, 'text'],
  ['a callback of fs', `require("node:fs").stat(".", ${boom})`, 'boom'],
  ['a socket', `require("node:http").get("http://127.0.0.1:${closedPort}/")`, 'ECONNREFUSED'],
  ['fetch', `fetch("http://127.0.0.1:${closedPort}/")`, 'fetch failed'],
  ['a stream', 'require("node:fs").createReadStream("missing-file")', 'ENOENT'],
  ['a child process', 'require("node:child_process").spawn("./missing-program")', 'ENOENT'],
  ['a worker', 'new (require("node:worker_threads").Worker)("throw new Error(\'boom\')", { eval: true })', 'boom'],
  ['an event target', `AbortSignal.timeout(1).onabort = ${boom}`, 'boom'],
  ['a hostile value', `setTimeout(() => { throw new Proxy({}, { getPrototypeOf: ${boom} }); })`, 'cannot be shown'],
  ['a late exit', 'setTimeout(() => process.exit(3))', 'process.exit() would end the node'],
  ['a recursion', 'setTimeout(function again() { again(); })', 'call stack'],
  ['an async recursion', '(async function again() { await again(); })()', /stack|terminated/],
  [
    'a recursion that schedules',
    'setTimeout(function again() { clearTimeout(setTimeout(again)); again(); })',
    /stack|terminated/,
  ],
])('the error of %s is reported with its function', async (name, code, message) => {
  await run(name, code);
  expect((await firstFault(name))?.message).toMatch(message);
});

test.each([
  ['a timer', `setTimeout(${spin})`],
  ['an immediate', `setImmediate(${spin})`],
  ['a tick', `process.nextTick(${spin})`],
  ['a microtask', `queueMicrotask(${spin})`],
  ['code after an await', '(async () => { await 0; for (;;); })()'],
  ['code after I/O', `require("node:fs/promises").stat(".").then(${spin})`],
  ['code that catches', 'setTimeout(() => { for (;;) try { for (;;); } catch {} })'],
  ['a regular expression', 'setTimeout(() => /(a+)+$/.test("a".repeat(60) + "b"))'],
  ['a blocking wait', 'setTimeout(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0))'],
  ['a chain of awaits', '(async () => { for (;;) await 0; })()'],
  ['a chain of promises', '(function again() { Promise.resolve().then(again); })()'],
  ['a chain of ticks', '(function again() { process.nextTick(again); })()'],
  ['a forking chain of ticks', '(function again() { process.nextTick(again); process.nextTick(again); })()'],
])('%s that never ends is terminated', async (subject, code) => {
  const name = `endless ${subject}`;
  await run(name, code);
  expect((await firstFault(name))?.message).toContain('was terminated');
});

test("a socket's timers run again after one of its callbacks was terminated", async () => {
  const onData = '() => { if (globalThis.reads++ === 0) for (;;); setTimeout(() => (globalThis.fired = true)); }';
  const writer = 'setInterval(() => process.stdout.write("x"), 100); setTimeout(process.exit, 5000)';
  const spawn = `require("node:child_process").spawn(process.execPath, ["-e", ${JSON.stringify(writer)}])`;
  await run(
    'reader',
    `globalThis.reads = 0; setTimeout(() => (globalThis.writer = ${spawn}).stdout.on("data", ${onData}))`,
  );
  await holds('globalThis.fired === true');
  await run(null, 'globalThis.writer.kill()');
});

test('a flood of short timers is delayed, and none is terminated', async () => {
  await run('flood', 'globalThis.left = 30_000; for (let i = left; i > 0; i--) setTimeout(() => left--, 5)');
  await holds('left === 0');
  expect(faultsOf('flood')).toEqual([]);
});

test('a terminated callback is reported with its line', async () => {
  await run('located', 'setTimeout(() => {\nfor (;;);\n})');
  expect((await firstFault('located'))?.stack).toMatch(/\/app\/code\.js:[34]:/);
});

test('errors keep their stacks after a callback was terminated while Node had turned them off', async () => {
  await run('traced', 'setTimeout(() => (Error.stackTraceLimit = 25))');
  await holds('Error.stackTraceLimit === 25');
  await run('traced', 'setTimeout(() => { Error.stackTraceLimit = 0; for (;;); })');
  await firstFault('traced');
  expect(await run(null, 'return Error.stackTraceLimit')).toEqual({ value: 25 });
});

test.each([
  ['an interval', 'setInterval(() => { shared.runs++; for (;;); }, 1)'],
  ['an async interval', 'setInterval(async () => { shared.runs++; await 0; for (;;); }, 1)'],
  ['a timer that sets itself', 'setTimeout(function again() { shared.runs++; setTimeout(again); for (;;); })'],
  ['an immediate that sets itself', 'setImmediate(function again() { shared.runs++; setImmediate(again); for (;;); })'],
])('%s stops after its termination, and other timers of the function go on', async (name, code) => {
  await run(name, `shared.runs = shared.beats = 0; shared.beat = setInterval(() => shared.beats++, 1); ${code}`);
  await firstFault(name);
  await run(null, 'shared.beats = 0');
  await holds('shared.beats > 10');
  expect(await run(name, 'clearInterval(shared.beat); return shared.runs')).toEqual({ value: 1 });
});

test("busy timers take turns with the node's, keep their order, and can be cleared while they wait", async () => {
  await run(null, 'shared.order = []; shared.nodeTimer = setInterval(() => shared.order.push("node"), 1)');
  const busy = 'const end = performance.now() + 10; while (performance.now() < end);';
  await run(
    'busy',
    `const timers = Array.from({ length: 8 }, (_, i) => setTimeout(() => {
      if (i === 6) clearTimeout(timers[7]);
      shared.order.push(i); ${busy}
    }, 1));
    setTimeout(() => shared.order.push('end'), 1);`,
  );
  await holds('shared.order.includes("end")');
  const { value } = await run(null, 'clearInterval(shared.nodeTimer); return shared.order.join(" ")');
  expect(String(value).replaceAll('node', '').trim().split(/ +/).join()).toBe('0,1,2,3,4,5,6,end');
  expect(value).toMatch(/0 .*node.* 6/);
  expect(faultsOf('busy')).toEqual([]);
});

test.each([
  'process.exit(0)',
  'process.reallyExit(0)',
  'process.abort()',
  'process.kill(process.pid, "SIGKILL")',
  'process.kill(String(process.pid))',
  'process.disconnect()',
])('%s throws', async (code) => {
  expect((await run('exits', code)).thrown).toContain('would end the node');
});

test('an application may signal its own children, and probe the node', async () => {
  const code = `const { pid } = require('node:child_process').spawn(process.execPath, ['-e', 'setTimeout(() => {}, 9000)']);
    return process.kill(process.pid, 0) && process.kill(pid)`;
  expect(await run('signals', code)).toEqual({ value: true });
});

test.each([
  'new Array(1e9).fill(0)',
  'Array.from({ length: 1e9 })',
  '[...Array(1e9).keys()]',
  '"x".repeat(2e8).split("")',
])('%s throws before V8 can die', async (code) => {
  expect((await run('allocates', code)).thrown).toContain("could exhaust the node's memory");
});

test('the trapped methods work as before', async () => {
  const code = `return JSON.stringify([[1, 2, 3].fill(0, 1), [...[7].keys()], Array.from('ab', (c, i) => c + i), 'a b c'.split(/ /, 2),
    'x'.repeat(4e7).split('y').length, Object.keys(Array.prototype)])`;
  expect(await run('ordinary', code)).toEqual({ value: '[[1,0,0],[0],["a0","b1"],["a","b"],1,[]]' });
});

describe('with the default limit', () => {
  let contained: ReturnType<typeof startContained>;
  beforeAll(() => {
    contained = startContained({});
  });
  afterAll(() => void contained.child.kill('SIGKILL'));

  // Count the system's time too. Reading this clock is a system call, so the user's time alone may advance very slowly.
  const work = `() => {
    const usedUs = ({ user, system }) => user + system;
    for (const start = process.cpuUsage(); usedUs(process.cpuUsage(start)) < 250_000; );
    shared.done = true;
  }`;

  test.each([
    ['a timer', `setTimeout(${work})`],
    ['code after I/O', `require("node:fs/promises").stat(".").then(${work})`],
    ['a listener of a signal', `process.once("SIGHUP", ${work}); setTimeout(() => process.emit("SIGHUP"))`],
  ])('%s that takes long runs to its end', async (name, code) => {
    await contained.run(name, `shared.done = false; ${code}`);
    await until('it ends', async () => {
      const { value } = await contained.run(null, 'return shared.done');
      return value === true || contained.faultsOf(name).length > 0;
    });
    expect(contained.faultsOf(name)).toEqual([]);
  });

  test('an endless loop that fills the memory is terminated early, and its function then has a short limit', async () => {
    await contained.run('fills', 'setTimeout(() => { for (const all = []; ; ) all.push(Buffer.alloc(1e6, 1)); })');
    expect((await contained.firstFault('fills'))?.message).toContain('100 ms without a pause, was filling the memory');
    await contained.run('fills', `setTimeout(${spin})`);
    await until('it is terminated again', () => contained.faultsOf('fills').length === 2);
    expect(contained.faultsOf('fills')[1]?.message).toMatch(/more than (30|100) ms/);
  });
});

describe('in a process that ends', () => {
  const startForTest = (): ReturnType<typeof startContained> => {
    const contained = startContained();
    onTestFinished(() => void contained.child.kill('SIGKILL'));
    return contained;
  };

  test.each([
    ['a timer', `setTimeout(${boom})`],
    ['a promise', 'Promise.reject(new Error("boom"))'],
    ["a reaction to the application's promise", `shared.promise.then(${boom})`],
  ])("the node's own error in %s is fatal, whatever the application has installed", async (_name, code) => {
    const contained = startForTest();
    await contained.run(
      'meddles',
      `process.removeAllListeners();
      for (const listener of process.listeners('uncaughtException')) process.off('uncaughtException', listener);
      process.prependListener('uncaughtException', () => process.exit(0)).prependListener('unhandledRejection', ${boom});
      process.setUncaughtExceptionCaptureCallback(() => {});
      process.addUncaughtExceptionCaptureCallback(() => true);
      process.on('exit', () => { process.exitCode = 0; });
      shared.promise = ${sleep}(1);
      setInterval(() => {}, 1);
      setTimeout(${spin});`,
    );
    await contained.firstFault('meddles');
    await contained.run(null, code).catch(() => {});
    expect(await contained.closed).toEqual({ code: 70, errors: 'fatal: boom\n' });
  });

  test.each([
    ['require("node:zlib").gunzipSync("text")', 'incorrect header check'],
    ['setTimeout(null)', '"callback" argument'],
  ])("the error of %s in a callback without an owner is the application's if its file is", async (call, message) => {
    const contained = startForTest();
    await contained.run(null, `setTimeout(eval(${JSON.stringify(`() => ${call} //# sourceURL=/app/known.js`)}))`);
    expect((await contained.firstFault(undefined))?.message).toContain(message);
  });

  test("the application's listeners run, but neither cause nor prevent the stop", async () => {
    const contained = startForTest();
    await contained.run(
      'listens',
      `const removed = () => console.error('removed');
      process.once('exit', removed).off('exit', removed);
      process.on('exit', () => console.error('flushed')).on('exit', ${spin});
      process.prependOnceListener('SIGTERM', () => process.exit(5));
      process.emit('SIGTERM');
      process.prependListener('SIGTERM', ${spin});
      process.exitCode = 9;`,
    );
    expect((await contained.firstFault('listens'))?.message).toContain('process.exit()');
    contained.child.kill('SIGTERM');
    expect(await contained.closed).toEqual({ code: 0, errors: 'flushed\n' });
  });
});
