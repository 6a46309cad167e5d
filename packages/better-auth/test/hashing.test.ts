import { createHook } from 'node:async_hooks';
import { expect, onTestFinished, test } from 'vitest';
import { hashingInTurns } from '../src/hashing.ts';

const [visitor, user] = [hashingInTurns(() => '192.0.2.1'), hashingInTurns(() => '192.0.2.2')];

test('a burst runs two hashes at once, and another address does not wait for its end', async () => {
  const hash = await user.hash('correct horse');
  const running = new Set<number>();
  let most = 0;
  const hook = createHook({
    init: (id, type) => void (type === 'SCRYPTREQUEST' && (most = Math.max(most, running.add(id).size))),
    before: (id) => void running.delete(id),
  }).enable();
  onTestFinished(() => void hook.disable());

  let left = 12;
  const burst = Array.from({ length: left }, () => visitor.hash('another').then(() => (left -= 1)));
  expect(await user.verify({ hash, password: 'correct horse' })).toBe(true);
  expect(left).toBeGreaterThan(3);
  await Promise.all(burst);
  expect(most).toBe(2);
}, 60_000);
