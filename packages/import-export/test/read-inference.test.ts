import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { read } from './read-file.ts';

/** A file with one column beside its key. Values are quoted only where they must be. */
function fileOf(values: readonly string[], header = 'v', delimiter = ','): string {
  const cell = (value: string): string => (value.includes(delimiter) ? `"${value}"` : value);
  return [`id${delimiter}${header}`, ...values.map((value, i) => `${i}${delimiter}${cell(value)}`)].join('\n');
}

async function column(content: string, flags = '') {
  const { rows, columns, notes } = await read(content, flags, 4_096);
  const { name = '', reading } = columns[1] ?? {};
  return { type: reading?.type, values: rows.map((row) => row[name]), notes: notes.join('\n') };
}

describe('a new column', () => {
  it.each<[string, string, string?, string?]>([
    ['2,4 3 10,12', '--decimal'],
    ['2,4 3 10,12', '--decimal', 'v', '\t'],
    ['2,4 3 10,12', '--decimal', 'v', ';'],
    ['101,102,103 7', '--decimal'],
    ['10,20,300', '--decimal'],
    ['+44 +1', '"+44"'],
    ['1.5 2.5 +1.5', '"+1.5"'],
    ['−007', '"−007"'],
    ['12345678901234567.89 1.5', 'would round'],
    ['9223372036854775808', 'would round'],
    ['1e-400', 'would round'],
    ['192.168.100.200 10.100.200.250', 'IP address'],
    ['192.168.001.001', 'IP address', 'v', ';'],
    ['1.1 1.10', 'decimal places'],
    ['250.0 250.00', 'decimal places'],
    ['1.9 1.10', 'version'],
    ['1.10 1.11', 'version', 'appVersion'],
    ['2024.10.15', 'version', 'release'],
    ['1E5 12E3', '"1E5"'],
    ['12-03 4711-1-2', ''],
    ['4711-1-2', ''],
    ['2024.1.5', ''],
    ['(1) (2)', 'label'],
    ['true TRUE false', 'equal'],
    ['true yes 1', ''],
    ['1 none n/a', '--null'],
    ['2024-01-01T10:00:00.123456789Z', 'would round'],
    ['2024-01-01T10:00Z_(cancelled)', ''],
  ])('keeps %s as text', async (list, note, header, delimiter) => {
    const values = list.split(' ').map((value) => value.replace('_', ' '));
    expect(await column(fileOf(values, header, delimiter))).toEqual({
      type: 'text',
      values,
      notes: expect.stringContaining(note),
    });
  });

  it.each<[string, number[], string?, string?]>([
    ['0.99 10.50 5 0 0.00', [0.99, 10.5, 5, 0, 0]],
    ['9.5 10.50', [9.5, 10.5], 'UnitPrice'],
    ['40.7130 -74.00597 3.5', [40.713, -74.00597, 3.5]],
    ['12.0 12.25 0.30000000000000004', [12, 12.25, 0.30000000000000004]],
    ['1e-05 1.2E3 1E+21', [1e-5, 1200, 1e21]],
    ['1,234,567 101,102,103', [1_234_567, 101_102_103]],
    ['2,4 1,05', [2.4, 1.05]],
    ['2,4 3', [2.4, 3], 'Preis'],
    ['2,4 3', [2.4, 3], 'v', ';'],
    ['2,4 30,12', [2.4, 30.12], 'v', ';'],
    ['0 -0', [0, 0]],
    ['1.5 -0.0', [1.5, 0]],
    ['(12.50) (3.00)', [-12.5, -3]],
  ])('reads %s as numbers', async (list, values, header, delimiter) => {
    expect(await column(fileOf(list.split(' '), header, delimiter))).toMatchObject({ values });
  });

  it('finds equal numbers among more values than it remembers', async () => {
    const many = Array.from({ length: 5_000 }, (_, i) => `${i}.05`);
    expect((await column(fileOf(many))).type).toBe('float');
    expect((await column(fileOf([...many, '4999.050']))).type).toBe('text');
  });

  it('does not let an IP address settle the notation of another', async () => {
    expect((await read('id,v,ip\n1,1.250,192.168.100.200')).rows).toEqual([{ id: 1, v: 1.25, ip: '192.168.100.200' }]);
  });

  it('reads midnights without a zone as dates, unless it has other such times', async () => {
    const midnight = '2021-01-01 00:00:00';
    const values = [Date.parse('2021-01-01') * 1000];
    expect(await column(fileOf([midnight]))).toEqual({
      type: 'timestamp',
      values,
      notes: expect.stringContaining('--timezone'),
    });
    expect((await column(fileOf([midnight]), '--timezone +01:00')).values).toEqual([
      Date.parse('2020-12-31T23:00Z') * 1000,
    ]);
    await expect(column(fileOf([midnight, '2021-01-01 00:00:01']))).rejects.toThrow('--timezone');
  });

  it('names --null for text that may be missing', async () => {
    const { notes } = await read('id,qty,a,b,c\n1,n/a,NULL,n/a,NA\n2,5,x,x,x');
    expect(notes.slice(1)).toEqual([
      expect.stringMatching(/"a".*--null 'NULL'/),
      expect.stringMatching(/"b".*--null 'n\/a'/),
    ]);
  });

  it.each<[string, string, unknown[]]>([
    ['true "true"', 'json', [true, 'true']],
    ['1 "1"', 'json', [1, '1']],
    ['80331 "01067"', 'text', ['80331', '01067']],
    ['1.10 1.1', 'text', ['1.10', '1.1']],
    ['1 1.0 2.50', 'float', [1, 1, 2.5]],
    ['1.123456789012345678', 'text', ['1.123456789012345678']],
    ['9007199254740993.0', 'text', ['9007199254740993.0']],
    ['[1.123456789012345678,{"a":1e400},1.10]', 'json', [['1.123456789012345678', { a: '1e400' }, 1.1]]],
  ])('reads the JSON values %s as %s', async (list, type, values) => {
    const lines = list.split(' ').map((value, id) => `{"id":${id},"v":${value}}`);
    for (const file of [`${lines.join('\n')}\n`, `[${lines.join()}]`])
      expect(await column(file)).toMatchObject({ type, values });
  });
});

describe('a column whose type is given', () => {
  it.each<[string, string, unknown, string]>([
    ['1.123456789012345678', 'float', 1.1234567890123457, 'rounds 1 value'],
    ['9007199254740993', 'float', 2 ** 53, 'rounds 1 value'],
    ['-0', 'int', 0, 'as 0'],
    ['[0.12345678901234567891]', 'json', [0.12345678901234568], 'rounds 1 number'],
    ['[-0.0]', 'json', [0], 'as 0'],
    ['1700000000000000001', 'timestamp --epoch-unit ns', 1.7e15, 'rounds 1 value'],
    ['45292.00000000123', 'timestamp --epoch-unit excel --timezone UTC', 1_704_067_200e6, 'rounds 1 value'],
  ])('reports what it changes about %s as %s', async (value, type, stored, note) => {
    for (const file of [fileOf([value]), `{"id":1,"v":${value}}\n`]) {
      expect(await column(file, `--types v=${type}`)).toMatchObject({
        values: [stored],
        notes: expect.stringContaining(note),
      });
    }
  });

  it.each([
    ['+44', 'int', 44],
    ['1E5', 'int', 100_000],
    ['2,4', 'float', 2.4],
    ['9007199254740993', 'int', '9007199254740993'],
    ['1700000000000001000', 'timestamp --epoch-unit ns', 1.7e15 + 1],
  ])('takes %s as %s without a note', async (value, type, stored) => {
    expect(await column(fileOf([value]), `--types v=${type}`)).toMatchObject({ values: [stored], notes: '' });
  });

  it('never rounds to a whole number', async () => {
    expect((await column('{"id":1,"v":9007199254740993.0}', '--types v=int')).values).toEqual(['9007199254740993']);
    for (const file of ['{"id":1,"v":1.00000000000000000001}', fileOf(['1.00000000000000000001e3'])]) {
      await expect(column(file, '--types v=int')).rejects.toThrow('not a whole number');
    }
  });
});

describe('inference keeps what was written, and keeps different values apart', () => {
  const digits = (maxLength: number) =>
    fc.string({ unit: fc.constantFrom(...'00119'), minLength: 1, maxLength, size: 'max' });
  const joined = (...parts: fc.Arbitrary<string>[]) => fc.tuple(...parts).map((each) => each.join(''));
  const { constant, constantFrom } = fc;
  const small = fc.nat(2).map(String);
  const octet = fc.integer({ min: 100, max: 255 }).map(String);
  const decimals = [
    joined(small, constant('.'), digits(2)),
    joined(constantFrom('', '-'), small, constant('.'), digits(22)),
  ];
  const kinds = [
    ...decimals,
    joined(constantFrom('', '', '', '-', '+'), digits(21)),
    joined(small, constant(','), fc.integer({ min: 1, max: 99 }).map(String)),
    fc.array(octet, { minLength: 3, maxLength: 4 }).chain((parts) => constantFrom(parts.join(), parts.join('.'))),
    joined(digits(2), constantFrom('E', '-'), digits(2)),
    constantFrom('true', 'false', 'TRUE', 'False', '1'),
    joined(constant('2024-01-31T10:00:00.'), digits(9), constant('Z')),
  ];
  /** Most columns have values of one kind, because a mixed one is plainly text. */
  const columns = fc.oneof(
    ...[...kinds, fc.oneof(...kinds)].map((kind) => fc.array(kind, { minLength: 1, maxLength: 4 })),
  );

  /** The digits of a stored value, padded with the zeros that `text` ends in. */
  function written(value: unknown, type: string | undefined, text: string): string {
    const places = /\.(\d*)/.exec(text)?.[1]?.length ?? 0;
    const padded = (fraction: string): string => fraction.replace(/0+$/, '').padEnd(places, '0');
    if (type === 'timestamp') return `2024-01-31T10:00:00.${padded(String(value).slice(-6))}Z`;
    if (typeof value === 'boolean') return text.toLowerCase() === String(value) ? text : String(value);
    if (typeof value !== 'number') return String(value);
    if (text.includes('.') && value.toPrecision(17).replace(/0+$/, '') === text.replace(/0+$/, '')) return text;
    const [whole = '', fraction = ''] = value
      .toLocaleString('en', { useGrouping: false, maximumSignificantDigits: 21 })
      .split('.');
    return padded(fraction) === '' ? whole : `${whole}.${padded(fraction)}`;
  }

  it('in CSV', async () => {
    const types = new Set<unknown>();
    const property = fc.asyncProperty(columns, constantFrom(',', '\t'), async (texts, delimiter) => {
      // An error that names a flag loses nothing.
      const result = await column(fileOf(texts, 'v', delimiter), '--first-line 2').catch((error: unknown) => {
        expect(String(error)).toContain('--decimal');
      });
      if (result === undefined) return;
      const { type, values } = result;
      types.add(type);
      expect(values.map((value, i) => written(value, type, texts[i] ?? ''))).toEqual(texts);
      // Zero is one value with any number of places, and a time is one with any number of end zeros.
      const meaning = (text: string): string => text.replace(/^0\.0+$/, '0').replace(/0*Z$/, '');
      expect(new Set(values).size).toBeGreaterThanOrEqual(new Set(texts.map(meaning)).size);
    });
    await fc.assert(property, { seed: 20261226, numRuns: 500 });
    expect(types).toEqual(new Set(['text', 'int', 'float', 'bool', 'timestamp']));
  });

  it('in JSON, at any depth', async () => {
    const numbers = fc.oneof(...decimals, joined(constant('1'), digits(21))).filter((text) => !/^-0\.0+$/.test(text));
    const property = fc.asyncProperty(numbers, fc.nat(3), fc.boolean(), async (text, depth, isCsv) => {
      const json = `${'['.repeat(depth)}${text}${']'.repeat(depth)}`;
      const { type, values } = await column(isCsv ? fileOf([json]) : `{"id":1,"v":${json}}\n`);
      expect(written(values.flat(3)[0], type, text)).toBe(text);
    });
    await fc.assert(property, { seed: 20261226, numRuns: 200 });
  });
});
