// Vitest runs this before each file of `shared-pool.ts`. Its hook runs after the file's own.
import crypto from 'node:crypto';
import fs from 'node:fs';
import { setImmediate as nextIteration, setTimeout as sleep } from 'node:timers/promises';
import { afterAll, vi } from 'vitest';

/** A large heap slows the collections of later files. */
const residentBytesMax = 2 ** 30;
/** How long sockets may take to close, and Vitest's own timers to fire. */
const settleMs = 150;
const pollMs = 10;

const functions = [globalThis, process, console, Date, Math, crypto, fs, fs.promises].flatMap((owner) =>
  Object.entries(Object.getOwnPropertyDescriptors(owner))
    // Node wraps `chdir` when it loads `worker_threads`.
    .filter(([key, { value }]) => typeof value === 'function' && key !== 'chdir')
    .map(([key, { value }]) => ({ owner, key, value })),
);

const settings = (): string =>
  JSON.stringify([
    process.env,
    process.cwd(),
    process.listenerCount('uncaughtException'),
    process.listenerCount('unhandledRejection'),
    // Vitest and zod add names with this prefix.
    Object.keys(globalThis).filter((key) => !key.startsWith('__')),
  ]);
const settingsBefore = settings();

/** The pipes lead to Vitest. */
const isIdle = (): boolean => process.getActiveResourcesInfo().every((type) => type === 'PipeWrap');

afterAll(async () => {
  // Vitest would do this after the check, and a spy on a fake timer then puts the fake back.
  vi.restoreAllMocks();
  for (let waitedMs = 0; waitedMs < settleMs && !isIdle(); waitedMs += pollMs) {
    await sleep(pollMs);
    // A timer counts as active while it fires.
    await nextIteration();
  }
  const isProcessClean =
    isIdle() &&
    functions.every(({ owner, key, value }) => Reflect.get(owner, key) === value) &&
    settings() === settingsBefore &&
    process.memoryUsage.rss() <= residentBytesMax;
  process.send?.({ isProcessClean });
});
