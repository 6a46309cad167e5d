import { createHash } from 'node:crypto';
import { parseJson, parseJsonOrLines } from '@kimberlite/wire';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { claimsOf } from '../src/http-api/idempotency-key.ts';
import {
  bytesAtLeast,
  exceedsCompactly,
  parseJsonInSteps,
  parseJsonOrLinesInSteps,
} from '../src/http-api/large-json.ts';
import type { Steps } from '../src/network/client/input-scheduler.ts';

function finish<T>(steps: Steps<T>): { value: T; steps: number } {
  for (let count = 1; ; count++) {
    const step = steps.next();
    if (step.done === true) return { value: step.value, steps: count };
  }
}

const settings = { seed: 46, numRuns: 1_500 };
const pieceLength = fc.integer({ min: 1, max: 40 });
const indents = fc.constantFrom(0, 1);
const valid = fc
  .tuple(fc.array(fc.jsonValue({ maxDepth: 4 }), { maxLength: 4 }), indents)
  .map(([value, indent]) => JSON.stringify(value, null, indent));
const tokens = ['[', ']', '{', '}', ',', ':', '"', '\\', ' ', '\n', '1', '"a"', '"a":', '"__proto__":', '[]', '{}'];
const token = fc.constantFrom(...tokens, '[1,2]', '{"a":[1]}', '1e400');
const damaged = fc.tuple(valid, fc.nat(), fc.nat(1), fc.option(token, { nil: '' })).map(([text, place, cut, added]) => {
  const at = place % text.length;
  return text.slice(0, at) + added + text.slice(at + cut);
});
const soup = fc.array(token, { maxLength: 8 }).map((parts) => parts.join(''));
const texts = fc.oneof(
  valid,
  damaged,
  soup.map((text) => `[${text}]`),
  soup.map((text) => `{"a":${text}}`),
  fc.array(fc.oneof(valid, soup), { maxLength: 3 }).map((lines) => lines.join('\n')),
);

/** The order of members counts. */
const shown = (result: ReturnType<typeof parseJson>): string => (result.ok ? JSON.stringify(result.value) : 'refused');

test('parsing in steps accepts the same texts as parsing at once, with the same values', () => {
  const property = fc.property(texts, pieceLength, (text, length) => {
    expect(shown(finish(parseJsonInSteps(text, length)).value)).toBe(shown(parseJson(text)));
    expect(shown(finish(parseJsonOrLinesInSteps(text, 2, length)).value)).toBe(shown(parseJsonOrLines(text, 2)));
  });
  fc.assert(property, settings);
});

test.each([
  '[1,,2]',
  '[,1]',
  '[1,]',
  '[[1] [2]]',
  '[[1]2]',
  '[1[2]]',
  '{"a":[1]"b":2}',
  '{[1]}',
  '{"a":1,"a":[2]}',
  '[[1],]',
])('%s is read as at once, wherever it is cut', (text) => {
  for (let length = 1; length < text.length; length++)
    expect(shown(finish(parseJsonInSteps(text, length)).value)).toBe(shown(parseJson(text)));
});

test('the depth limit is the same, and a deeper text is refused in its first step', () => {
  const nested = (depth: number): string => `${'['.repeat(depth)}${']'.repeat(depth)}`;
  for (const depth of [65, 66])
    expect(finish(parseJsonInSteps(nested(depth), 4)).value).toEqual(parseJson(nested(depth)));
  expect(finish(parseJsonInSteps(nested(1e6)))).toMatchObject({ value: { ok: false }, steps: 1 });
});

test('a long list takes many steps, and an error names its place', () => {
  const members = '{},'.repeat(50_000);
  expect(finish(parseJsonInSteps(`{"a":[${members}0]}`)).steps).toBeGreaterThan(15);
  const lines = `[${members}0]\n\n[${members}1e400]`;
  expect(finish(parseJsonOrLinesInSteps(lines, 10)).value).toMatchObject({
    error: expect.stringMatching(/^Line 3: After position \d+: .*1e400/),
  });
});

test('the size of a large value is known to be at least its names and commas', () => {
  const parsed = finish(parseJsonInSteps('[{"ab": "text", "\\u0063": [1, 2]}]', 2)).value;
  expect(parsed.ok && bytesAtLeast(parsed.value)).toBe(5);
});

test('JSON counts as too large only if its shortest form is', () => {
  const exceeds = (text: string, bytesMax: number) => finish(exceedsCompactly(Buffer.from(text), bytesMax)).value;
  const padded = (value: unknown): string =>
    JSON.stringify(value, null, 8).replace(
      /[^\0-~]/g,
      (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
    );
  const property = fc.property(fc.jsonValue({ stringUnit: fc.constantFrom(...'e1 "\\\né😀') }), (value) => {
    expect(exceeds(padded(value), Buffer.byteLength(JSON.stringify(value)))).toBe(false);
  });
  fc.assert(property, { ...settings, numRuns: 500 });
  expect([8, 9].map((bytesMax) => exceeds('[ "a b" , 1.000 ]', bytesMax))).toEqual([true, false]);
});

test("a large array's fingerprint is that of its JSON with sorted members", () => {
  const list = Array.from({ length: 3_000 }, (_, i) => ({ a: i, b: [] }));
  const commands = (row: object) => [{ row, tenantId: 1, type: 'Insert' }, 7];
  const parsed = finish(parseJsonInSteps(JSON.stringify(commands({ z: list, 2: 0, 10: 0, a: 1 })))).value;
  const sorted = JSON.stringify(commands({ 2: 0, 10: 0, a: 1, z: list }));
  expect(finish(claimsOf('k', parsed.ok ? (parsed.value as unknown[]) : [])).value).toMatchObject([
    { fingerprint: createHash('sha256').update(sorted).digest('base64url') },
  ]);
});
