import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const program = fileURLToPath(new URL('lazy-bodies-process.mjs', import.meta.url));

const observe = async (mode: string) =>
  JSON.parse((await promisify(execFile)(process.execPath, [program, mode], { timeout: 50_000 })).stdout);

test("a route's requests and responses behave like the runtime's own, and small ones need no streams", async () => {
  const [native, lazy] = await Promise.all(['native', 'lazy'].map(observe));
  expect(lazy.observed).toEqual(native.observed);
  expect(lazy.skipsStreams).toBe(true);
}, 60_000);
