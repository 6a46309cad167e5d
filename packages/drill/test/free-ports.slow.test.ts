import { expect, test } from 'vitest';
import { freeBasePort, freePort } from '../src/rig/free-ports.ts';

test('a port that was handed out is not handed out again while nothing listens on it', async () => {
  const ports = [];
  for (let i = 0; i < 700; i++) ports.push(await freePort());
  for (let i = 0; i < 10; i++) ports.push(await freeBasePort(3));
  expect(new Set(ports).size).toBe(ports.length);
});
