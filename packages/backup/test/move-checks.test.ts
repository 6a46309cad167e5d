import { expect, test } from 'vitest';
import { compareNodes } from '../src/move/checks.ts';

const node = {
  replica: 0,
  authorities: ['ca'],
  root: 'ca',
  authMode: 'require',
  tokenKeys: ['key'],
  signingKey: 'key',
  audience: 'app',
  provider: { authIssuer: 'i', authRoles: 'r' },
  isPublic: true,
  origins: ['https://app.example'],
  functionsHash: 'f',
  budgetFreeBytes: 100,
  diskSpareBytes: 200,
  leadMs: [0, 10],
};

test.each([
  [{}],
  [{ tokenKeys: ['own', 'key'], diskSpareBytes: null }],
  // A slow answer is no evidence of a wrong clock.
  [{ leadMs: [-3000, 3000] }],
])('a target with %j passes', (change) => {
  expect(compareNodes([node], [{ ...node, ...change }], 100)).toEqual([]);
});

test.each([
  [{ root: 'other' }, 'ca', 'rotate ca --fleet'],
  [{ authMode: 'allow' }, 'tokens', 'authMode'],
  [{ tokenKeys: ['other'] }, 'tokens', 'authKeys'],
  [{ audience: null }, 'tokens', 'authAudience'],
  [{ provider: null }, 'tokens', 'authIssuer'],
  [{ provider: { authIssuer: 'i', authRoles: 'other' } }, 'tokens', 'in authRoles.'],
  [{ signingKey: null }, 'tokens', 'authSigningKey'],
  [{ signingKey: 'other' }, 'tokens', 'source would refuse'],
  [{ isPublic: false }, 'visitors', 'Only the source'],
  [{ origins: [] }, 'origins', 'https://app.example'],
  [{ functionsHash: undefined }, 'functions', 'absent on the target'],
  [{ budgetFreeBytes: 99 }, 'space', 'SetBudget'],
  [{ diskSpareBytes: 199 }, 'space', 'volume'],
  [{ leadMs: [-520, -501] }, 'clock', 'behind'],
  [{ leadMs: [511, 520] }, 'clock', 'ahead'],
])('one target node with %j fails the check %s, once', (change, check, text) => {
  expect(compareNodes([node, node], [node, { ...node, ...change }], 100)).toEqual([
    { check, message: expect.stringContaining(text) },
  ]);
});
