import type { Value } from '@kimberlite/client';
import { expect, it } from 'vitest';
import { keyCondition, textOf } from '../src/app/data/values.ts';
import { linkTo, placeOf } from '../src/app/route.ts';

it.each<[string, Value, string]>([
  ['int', -(2n ** 63n), '-9223372036854775808'],
  ['timestamp', 0, '1970-01-01T00:00:00Z'],
  ['timestamp', 1_500_000, '1970-01-01T00:00:01.500Z'],
  ['timestamp', -1, '1969-12-31T23:59:59.999999Z'],
  ['timestamp', 2n ** 62n, '4611686018427387904'],
  ['timestamp', 1.5, '1.5'],
  ['bytes', new Uint8Array([255, 0]), '/wA='],
  ['json', 'null', '"null"'],
  ['text', 'null', 'null'],
])('shows the %s %o as %s', (type, value, text) => {
  expect(textOf(value, type)).toBe(text);
});

it('reads a key by the types of its columns, and names a value that does not fit', () => {
  const key = ['int', 'text', 'bool', 'float'].map((type) => ({ name: `a_${type}`, type }));
  expect(keyCondition(key, [' 9007199254740993', ' a ', 'false', '1e3'])).toEqual({
    ok: true,
    value: { a_int: { eq: 9007199254740993n }, a_text: { eq: ' a ' }, a_bool: { eq: false }, a_float: { eq: 1000 } },
  });
  expect(keyCondition(key, ['1.5', '', 'true', '1'])).toMatchObject({ error: expect.stringMatching(/a_int.*"1.5"/) });
  expect(keyCondition(key, ['1'])).toMatchObject({ error: expect.stringContaining('a value for each of') });
});

it('reads decimals and uuids in any of their spellings', () => {
  const key = ['decimal', 'uuid'].map((type) => ({ name: type, type }));
  const uuid = '0199f1c2-7b3e-7a41-9c55-3f0d2e8b6a17';
  expect(keyCondition(key, [' 9007199254740993.10', uuid.toUpperCase()])).toEqual({
    ok: true,
    value: { decimal: { eq: '9007199254740993.1' }, uuid: { eq: uuid } },
  });
  expect(keyCondition(key, ['1,5', uuid])).toMatchObject({ error: expect.stringContaining('up to 38 digits') });
  expect(keyCondition(key, ['1', '1'])).toMatchObject({ error: expect.stringContaining('must be a UUID') });
});

it('a link keeps any key', () => {
  const place = { tenantId: 7, table: 'a.b', key: ['', 'a&key=b #%?+', '😀?'], at: 0 };
  expect(placeOf(linkTo(place))).toEqual(place);
});
