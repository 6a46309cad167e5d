import { createHash } from 'node:crypto';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { type KernelState, QueryRun, validate, validateQuery } from '../src/index.ts';
import { budgetGrowthBytes } from '../src/cost/estimate.ts';
import { pendingBudgetBytes } from '../src/cost/build-estimate.ts';
import { missWork, sliceWork } from '../src/query/plan/effort.ts';
import { wordEntries } from '../src/indexes/words/word-entries.ts';
import { countWords, wordsOf } from '../src/indexes/words/words.ts';
import { validateInVersion } from '../../language/src/validation/validate.ts';
import { audit, StoredReplica } from './catalog/stored-replica.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const definition = { index: 'words', search: ['title', 'body'] };
const searchFor = (text: string, prefix = false) => ({
  tenantId: 1,
  table: 't',
  search: { index: 'words', text, prefix },
});
const manyWords = (count: number) => Array.from({ length: count }, (_, i) => `w${i}`).join(' ');

class Library extends ConstrainedKernel {
  override version = 4;

  constructor(isIndexed = true) {
    super();
    this.create('t', { title: 'text', body: 'text?', n: 'int?' });
    if (isIndexed) this.do('CreateIndex', 't', definition);
  }

  find(text: string, members: object = {}, prefix = false) {
    return this.all('t', { ...searchFor(text, prefix), ...members }).map(({ id }) => id);
  }
}

function withTitles(...titles: string[]): Library {
  const library = new Library();
  library.fill('t', titles.length, (id) => ({ title: titles[id - 1] }));
  return library;
}

test.each([
  ['Crème BRÛLÉE', 'brulee creme', 'crem'],
  ['Straße, Łódź og Tromsø', 'STRASSE lodz tromso', 'strase'],
  ['İstanbul’da ılık', 'ISTANBUL ilik', 'istanbulda'],
  ['ΟΔΌΣ ёлка', 'οδος ЕЛКА', 'οδο'],
  ['ﬁne ＡＢＣ１ hy\u00adphen™', 'fine abc1 hyphen', 'abc'],
  ['e-mail: ada_l@example.com🍵tea', '"mail" +example -tea*', 'email'],
  ['مُحَمَّد שָׁלוֹם', 'محمد שלום', 'حمد'],
  ['हिन्दी काम', 'काम', 'कम'],
  ['我喜欢喝绿茶和iPhone手机', '喝绿茶 我 iphone', '茶绿'],
  ['绿，茶𠮷', '绿 𠮷', '绿茶'],
  ['東京でコーヒーとｶﾞｽ', 'コーヒー ガス', 'カス'],
  ['서울에서 한국어', '서울 한국'.normalize('NFD'), '서우'],
  ['ฉันชอบชาเขียว', 'ชาเขียว', 'ชาดำ'],
  ['x'.repeat(500), 'x'.repeat(500), 'x'.repeat(100)],
  ['tea', 'tea \ud83c', ' ?! '],
])('case %#: a text is found by its words, and not by others', (text, found, missed) => {
  const library = withTitles(text);
  expect([text, found, missed].map((each) => library.find(each))).toEqual([[1], [1], []]);
});

test('any text has the words of its own search, also decomposed or beside other text', () => {
  const texts = fc.oneof(
    ...(['binary', 'binary-ascii', 'grapheme-composite'] as const).map((unit) => fc.string({ unit })),
  );
  const property = fc.property(texts, (text) => {
    const words = wordsOf(text, 'index');
    expect(words).toEqual(expect.arrayContaining([...wordsOf(text, 'search')]));
    expect(wordsOf(`é ${text}`, 'index')).toEqual(['e', ...words]);
    expect(wordsOf(text.normalize('NFD'), 'index')).toEqual(words);
    for (const word of words) expect(word).toMatch(/^[0-9a-z\x80-\xf4]{1,128}$/);
  });
  fc.assert(property, { seed: 1, numRuns: 400 });
});

test('words are counted in the order of their first use, also if they repeat, collide or are cut', () => {
  const letters = fc.constantFrom(...'aZ \ufdfa½㈠茶绿\u0301\u1100\u1161\u11a8\u093f𠮷', 'x'.repeat(127));
  const expectCounts = (text: string) => {
    const counts = new Map();
    for (const word of wordsOf(text, 'index')) counts.set(word, (counts.get(word) ?? 0) + 1);
    expect([...countWords(text)].join()).toBe([...counts].join());
  };
  fc.assert(fc.property(fc.string({ unit: letters, maxLength: 200, size: 'max' }), expectCounts), { seed: 1 });
  expectCounts(`${manyWords(20_000)} `.repeat(2));
});

test('the entries for all characters are frozen', () => {
  const hash = createHash('sha256');
  for (let first = 0; first < 0x34000; first += 0x800) {
    const text = String.fromCodePoint(...Array.from({ length: 0x800 }, (_, i) => first + i));
    if (first !== 0xd800) hash.update(wordEntries([text.replace(/.{8}/gsu, '$& ')], 'key').join());
  }
  expect(hash.digest('hex').slice(0, 16)).toMatchInlineSnapshot(`"ad8f7118f00a5c64"`);
});

test('rows with equal scores are ordered by their primary key', () => {
  const library = new Library();
  for (const id of [3, 1, 2]) library.fill('t', 1, () => ({ title: 'Green tea' }), id);
  expect(library.find('tea')).toEqual([1, 2, 3]);
});

test('titles, short texts, repeats and whole words rank first', () => {
  const library = new Library();
  const filler = manyWords(200);
  const rows = [
    { title: 'A', body: `tea ${'the '.repeat(30)}${filler}` },
    { title: 'B', body: `tea tea tea ${'the '.repeat(15)}${filler}` },
    { title: 'All about green tea', body: filler },
    { title: 'Green tea' },
    { title: 'Team' },
  ];
  library.fill('t', rows.length, (id) => rows[id - 1]);
  expect(library.find('tea')).toEqual([4, 3, 2, 1]);
  expect(library.find('the tea')).toEqual([2, 1]);
  expect(library.find('tea', {}, true)).toEqual([4, 3, 5, 2, 1]);
});

test('searches equal a plain scan, in the present and the past', () => {
  const word = fc.constantFrom('tea', 'TÉA', 'team', 'te', 'green', 'Grün', '7', '绿茶', '茶', '红茶绿');
  const text = (minLength: number, maxLength: number) =>
    fc.array(word, { minLength, maxLength }).map((all) => all.join(', '));
  const [id, n] = [fc.integer({ min: -3, max: 30 }), fc.nat(3)];
  const row = fc.record({ id, title: text(0, 3), body: fc.option(text(0, 9)), n });
  const write = fc.oneof(
    { weight: 6, arbitrary: row.map((each) => ['Upsert', { row: each }]) },
    id.map((each) => ['Delete', { key: { id: each } }]),
    row.map(({ n, title }) => ['UpdateWhere', { where: { n }, set: { title } }]),
    fc.tuple(row, row).map((rows) => ['InsertMany', { rows }]),
  );
  const ask = fc.record({
    sought: text(1, 3),
    prefix: fc.boolean(),
    n,
    limit: fc.integer({ min: 1, max: 5 }),
    step: fc.nat(39),
  });
  const plain = (given: string) => given.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase().split(', ');
  const has = ({ title, body }, sought: string, prefix: boolean) =>
    plain(sought).every((wanted, i, { length }) =>
      plain(`${title}, ${body ?? ''}`).some((own) =>
        wanted > 'z' ? own.includes(wanted) : prefix && i === length - 1 ? own.startsWith(wanted) : own === wanted,
      ),
    );
  let matches = 0;
  const exactly = <T>(each: fc.Arbitrary<T>, length: number) =>
    fc.array(each, { minLength: length, maxLength: length });
  const property = fc.property(exactly(write, 40), exactly(ask, 8), fc.nat(39), (writes, asks, indexedAt) => {
    const library = new Library(false);
    const positions = writes.map(([type, members], step) => {
      if (step === indexedAt) library.do('CreateIndex', 't', definition);
      return library.try(type, 't', members).position;
    });
    for (const { sought, prefix, n, limit, step } of asks) {
      const scope = { ...(n > 0 && { where: { n: { gte: n } } }), ...(step % 2 === 0 && { at: positions[step] }) };
      const expected = library.all('t', { ...scope, orderBy: ['n'] }).filter((each) => has(each, sought, prefix));
      const query = { ...searchFor(sought, prefix), ...scope };
      const paged = (members: object, cursor?: string) => {
        const { value } = library.ask({ ...query, ...members, limit, cursor });
        return [...value.rows, ...(value.cursor === undefined ? [] : paged(members, value.cursor))];
      };
      expect(paged({ orderBy: ['n'] })).toEqual(expected);
      expect(library.rows({ ...query, aggregates: { n: 'count' } })).toEqual([{ n: expected.length }]);
      const fresh = new Library();
      fresh.do('InsertMany', 't', { rows: expected });
      expect(paged({})).toEqual(fresh.rows(searchFor(sought, prefix)));
      expect(paged({})).toHaveLength(expected.length);
      expect(paged({ offset: 2 })).toEqual(paged({}).slice(2));
      matches += expected.length;
    }
    expect(new StoredReplica(library.state).verify().ok).toBe(true);
    library.restart();
  });
  fc.assert(property, { seed: 1, numRuns: 26 });
  expect(matches).toBeGreaterThan(500);
});

test('a cursor outlasts writes, and fits only its search', () => {
  const library = withTitles('tea a b', 'tea', 'tea a', 'tea b');
  const { cursor } = library.ask({ ...searchFor('tea'), limit: 2 }).value;
  library.do('Delete', 't', { key: { id: 3 } });
  library.fill('t', 50, () => ({ title: 'tea' }), 10);
  expect(library.find('tea', { cursor })).toEqual([4, 1]);
  expect(library.ask({ ...searchFor('a'), cursor }).error.code).toBe('InvalidCommand');
});

test('long texts are indexed in small slices, through writes and restarts', () => {
  const library = new Library(false);
  library.fill('t', 12, () => ({ title: 'old', body: manyWords(2_000) }));
  const { usedBytes } = library.state;
  const command = validate({ type: 'CreateIndex', tenantId: 1, table: 't', ...definition }).value;
  const estimate = budgetGrowthBytes(library.state, command, 0);
  expect(library.run(command).result).toEqual({ indexedRows: 2, state: 'building' });
  expect(library.ask(searchFor('old')).error).toMatchObject({ code: 'StateTransitionFailed', retryable: true });
  expect(pendingBudgetBytes(library.state) / estimate).toBeCloseTo(10 / 12, 1);
  for (const id of [1, 11]) library.do('Update', 't', { key: { id }, set: { title: 'new' } });
  library.do('Update', 't', { key: { id: 12 }, set: { n: 1 } });
  library.restart();
  expect(library.finishWork()).toBeGreaterThan(3);
  expect((library.state.usedBytes - usedBytes) / estimate).toBeCloseTo(1, 1);
  expect([library.find('new w1999'), library.find('old').length]).toEqual([[1, 11], 10]);
  library.do('Insert', 't', { row: { id: 20, title: '', body: manyWords(38_000) } });
  expect(library.find('w0 w37999')).toEqual([20]);
});

test('entries count against quotas, and a build that exceeds one fails', () => {
  const library = new Library(false);
  library.fill('t', 6, () => ({ title: manyWords(2_000) }));
  library.run({ type: 'SetQuota', tenantId: 1, quotaBytes: 400_000 });
  library.do('CreateIndex', 't', definition);
  expect(library.refuse('Insert', 't', { row: { id: 9, title: manyWords(9_000) } }).code).toBe('QuotaExceeded');
  library.finishWork();
  expect(library.ask(searchFor('w1')).error.message).toContain('failed to build');
  library.do('DeleteWhere', 't', { where: {} });
  library.restart();
});

test('a short command cannot change any number of entries', () => {
  const library = withTitles(...Array.from({ length: 20 }, () => ''));
  expect(library.do('UpdateWhere', 't', { where: {}, set: { body: manyWords(20_000) } })).toEqual({
    count: 9,
    more: true,
  });
  library.do('AlterTable', 't', { change: { body: { default: ' '.repeat(250_000) } } });
  library.do('CreateIndex', 't', { index: 'again', search: ['body'] });
  const rows = Array.from({ length: 60 }, (_, i) => ({ id: 100 + i, title: '' }));
  expect(library.refuse('InsertMany', 't', { rows }).message).toContain('too many words');
});

test('one row cannot multiply its words by a long key and many indexes', () => {
  const library = new Library(false);
  library.create('pages', { id: 'text', body: 'text' });
  for (let i = 0; i < 6; i++) library.do('CreateIndex', 'pages', { index: `words${i}`, search: ['body'] });
  const row = { id: 'k'.repeat(1_000), body: manyWords(35_000) };
  expect(library.refuse('Insert', 'pages', { row }).message).toContain('too many words');
});

test('an indexed column can be renamed and made nullable, but keeps its type', () => {
  const library = withTitles('7');
  library.do('AlterTable', 't', { add: { tag: { type: 'text', default: 'green' } } });
  library.do('CreateIndex', 't', { index: 'tags', search: ['tag'] });
  library.do('AlterTable', 't', {
    change: { title: { nullable: true }, n: { type: 'text' }, tag: { default: 'red' } },
  });
  library.do('AlterTable', 't', { rename: { title: 'name' } });
  for (const change of [{ drop: ['name'] }, { change: { name: { type: 'decimal' } } }])
    expect(library.refuse('AlterTable', 't', change).message).toContain('index "words"');
  expect([library.find('7'), library.ids('t', { name: '7' })]).toEqual([[1], [1]]);
  expect(library.find('', { search: { index: 'tags', text: 'green' } })).toEqual([1]);
  library.restart();
});

test('the audit and the verification find a missing entry', () => {
  const { state } = withTitles('green tea');
  const { entries } = state.indexes.ascend().value;
  entries.newestTree.remove(entries.descend().key);
  expect([audit(state).type, new StoredReplica(state).verify().ok]).toEqual(['damaged', false]);
});

test('mistakes are explained, and protocol version 3 has no search', () => {
  const library = new Library();
  library.create('other', {});
  library.do('CreateIndex', 't', { index: 'plain', columns: ['title'] });
  expect(library.refuse('CreateIndex', 't', { index: 'i', search: ['n'] }).code).toBe('TypeMismatch');
  const create = { type: 'CreateIndex', tenantId: 1, table: 't', ...definition };
  for (const wrong of [{ unique: true }, { columns: ['n'] }, { search: [] }, { search: 'title' }])
    expect(validate({ ...create, ...wrong }).error.message).toMatch(/unique|search/);
  for (const wrong of [{ table: 'other' }, { table: '$tables' }, { search: { index: 'plain', text: '' } }])
    expect(library.ask({ ...searchFor(''), ...wrong }).error.message).toContain('has no text index');
  for (const wrong of [{ text: 7 }, { text: 'x'.repeat(4_097) }, { prefix: 1 }, { fuzzy: true }, { index: null }]) {
    const search = { index: 'words', text: '', ...wrong };
    expect(library.ask({ ...searchFor(''), search }).error.message).toContain(`search.${Object.keys(wrong)}`);
  }
  for (const command of [create, { type: 'Query', query: searchFor('a') }])
    expect([3, 4].map((version) => validateInVersion(command, version).ok)).toEqual([false, true]);
});

function inSlices(state: KernelState, query: object, between = () => {}) {
  const run = new QueryRun(state, validateQuery({ explain: true, limit: 5, ...query }).value);
  const slices: number[] = [];
  for (; ; between()) {
    const { work } = run;
    const answered = run.advance();
    slices.push(run.work - work);
    if (answered !== undefined) return { answer: answered.value, slices, work: run.work };
  }
}

test('a common word is searched in slices, whatever is written or evicted between them', () => {
  const library = new Library();
  const rowOf = (id: number) => ({ title: `tea w${id % 1_500}`, n: id });
  for (let first = 0; first < 45_000; first += 9_000) library.fill('t', 9_000, rowOf, first);
  const replica = new StoredReplica(library.state);
  replica.restart();
  library.state = replica.state;
  expect(inSlices(library.state, searchFor('tea w77')).answer.plan.examined).toBeLessThan(100);
  const narrow = inSlices(library.state, { ...searchFor('tea'), where: { id: { in: [3, 44_000] } } }).answer;
  expect([narrow.rows.map(({ id }) => id), narrow.plan.examined < 1_000]).toEqual([[3, 44_000], true]);
  const filtered = { ...searchFor('tea'), where: { n: 44_999 } };
  expect(library.askInLog(filtered, 4).error.code).toBe('QueryTooExpensive');
  expect(library.askInLog(searchFor('tea'), 4).ok).toBe(true);
  let next = 50_000;
  const insert = () => void library.do('Insert', 't', { row: { id: next++, title: 'tea', body: 'w', n: 44_999 } });
  for (const query of [searchFor('tea'), searchFor('w', true), filtered]) {
    replica.reads = [];
    const warm = inSlices(library.state, query);
    const work = warm.work - missWork * replica.reads.length;
    expect(warm.slices.length).toBeGreaterThan(5);
    expect(Math.max(...warm.slices)).toBeLessThan(1.5 * sliceWork);
    replica.reads = [];
    const cold = inSlices(library.state, query, () => replica.cache.trim());
    expect([cold.answer, cold.work - missWork * replica.reads.length]).toEqual([warm.answer, work]);
    expect(inSlices(library.state, query, insert).answer).toEqual(warm.answer);
  }
}, 60_000);
