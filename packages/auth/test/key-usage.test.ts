import { createPublicKey } from 'node:crypto';
import { expect, it } from 'vitest';
import { generateSigningKey } from '../src/index.ts';
import { KeyUsage } from '../src/key-usage.ts';

it('remembers a bounded number of recent subjects whose tokens are still valid', () => {
  const { publicKey } = generateSigningKey();
  const usage = new KeyUsage();
  const note = (subject: string, ttlMs = 60_000): void =>
    usage.note(createPublicKey(publicKey), subject, Date.now() + ttlMs);
  for (let user = 0; user < 300; user++) {
    note(`user ${user}`);
    note('service');
  }
  note('expired', -1);
  const subjects = usage.of(createPublicKey(publicKey)).map(({ subject }) => subject);
  expect(subjects).toHaveLength(255);
  expect(subjects.slice(-2)).toEqual(['user 299', 'service']);
  expect(usage.of(createPublicKey(generateSigningKey().publicKey))).toEqual([]);
});
