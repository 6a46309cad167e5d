import fc from 'fast-check';
import { expect, test } from 'vitest';
import { validateInVersion } from '../../language/src/validation/validate.ts';
import { QueryRun } from '../src/index.ts';
import { sliceWork } from '../src/query/plan/effort.ts';
import { ConstrainedKernel } from './constrained-kernel.ts';

const any = { match: 'any' };
const prefix = { prefix: true };
const searchFor = (text, options = {}) => ({ tenantId: 1, table: 't', search: { index: 'words', text, ...options } });

/** `team` has an index, and `copy` has the same value without one. */
class Issues extends ConstrainedKernel {
  override version = 5;

  constructor(titles, teamOf = (_id) => 0) {
    super();
    this.create('t', { title: 'text', team: 'int', copy: 'int' });
    this.do('CreateIndex', 't', { index: 'words', search: ['title'] });
    this.do('CreateIndex', 't', { index: 'by_team', columns: ['team'] });
    this.fill('t', titles.length, (id) => ({ title: titles[id - 1], team: teamOf(id), copy: teamOf(id) }));
  }

  find(text, options, members = {}) {
    return this.rows({ ...searchFor(text, options), limit: 1000, ...members }).map(({ id }) => id);
  }
}

test('any word suffices, and rows with more and rarer words come first', () => {
  const issues = new Issues(['the page', 'the form', 'a password', 'the password', 'the menu', 'nothing']);
  expect(issues.find('how do I reset the password?', any)).toEqual([4, 3, 1, 2, 5]);
  expect(issues.find('the pass', { ...any, ...prefix })).toEqual([4, 3, 1, 2, 5]);
  expect([issues.find('?', any), issues.find('the password', { match: 'all' })]).toEqual([[], [4]]);
  expect(issues.rows({ ...searchFor('form menu', any), aggregates: { n: 'count' } })).toEqual([{ n: 2 }]);
  expect(new Issues(['天气', '北京的天气很好', '上海']).find('北京天气', any)).toEqual([2, 1]);
});

test('rows outside the where change no rank, and later rows move none across a cursor', () => {
  const issues = new Issues(['tea', 'tea', 'tea', 'milk', 'milk']);
  const { cursor } = issues.ask({ ...searchFor('tea milk', any), limit: 1 }).value;
  issues.fill('t', 50, () => ({ title: 'milk', team: 1, copy: 1 }), 10);
  expect(issues.find('tea milk', any, { limit: 4 })).toEqual([1, 2, 3, 4]);
  expect(issues.find('tea milk', any, { where: { copy: 0 } })).toEqual([4, 5, 1, 2, 3]);
  expect(issues.find('tea milk', any, { cursor }).filter((id) => id < 10)).toEqual([5, 1, 2, 3]);
  expect(issues.ask({ ...searchFor('tea milk'), cursor }).error.code).toBe('InvalidCommand');
});

test.each([
  ['서울', 'ㅅ 서 성 서우', '섬 서오'],
  ['한국어', 'ㅎ 하 한 한ㄱ 한구 한국 한국ㅇ', '한ㄴ 한군'],
  ['사과나무', '삭 사고 사과 사관 사과남', '사구 사괄 자관'],
  ['달걀', '다 달 닭 달갸', '닮'],
  ['없어요', '업 없 없ㅇ 없엉', '없언'],
])('%s is found after each keystroke', (title, typed, others) => {
  const issues = new Issues([title]);
  const found = (texts) => texts.split(' ').filter((text) => issues.find(text, prefix).length > 0);
  expect([found(typed).join(' '), found(others)]).toEqual([typed, []]);
});

test('protocol version 4 keeps its rules', () => {
  const issues = new Issues(['서울']);
  expect([4, 5].map((version) => issues.askInLog(searchFor('성', prefix), version).value.rows.length)).toEqual([0, 1]);
  const command = { type: 'Query', query: searchFor('a', any) };
  expect([4, 5].map((version) => validateInVersion(command, version).ok)).toEqual([false, true]);
  expect(issues.ask(searchFor('a', { match: 'some' })).error.message).toContain('search.match');
});

const manyTeams = () =>
  new Issues(
    Array.from({ length: 3000 }, (_, i) => `${'save '.repeat(i % 3)}s${i % 997} p${i % 7} ${i % 11 ? '' : '서울'}`),
    (id) => id % 100,
  );

test('a narrow where bounds the work of a short prefix', () => {
  const issues = manyTeams();
  const query = { ...searchFor('s', prefix), where: { team: 3 }, explain: true };
  const [before, now] = [4, 5].map((version) => issues.askInLog(query, version).value);
  expect(now.rows).toEqual(before.rows);
  expect(before.plan.examined).toBeGreaterThan(1000);
  expect(now.plan.examined).toBeLessThan(200);
});

test('a row that is too long to split in one slice is found by the index', () => {
  const issues = manyTeams();
  issues.fill('t', 1, () => ({ title: 'sun '.repeat(5000), team: 200, copy: 200 }), 9000);
  const run = new QueryRun(issues.state, { ...searchFor('s', prefix), where: { team: 200 } });
  let answered;
  while (answered === undefined) {
    const { work } = run;
    answered = run.advance();
    expect(run.work - work).toBeLessThan(1.5 * sliceWork);
  }
  expect(answered.value.rows).toMatchObject([{ id: 9000 }]);
});

test('reading the rows gives the pages that the text index gives, also in the past', () => {
  const issues = manyTeams();
  const at = { position: issues.state.position };
  issues.do('UpdateWhere', 't', { where: { id: { lt: 300 } }, set: { title: 'p1 s1 s' } });
  const asks = fc.record({
    words: fc.array(fc.constantFrom('s', 's1', 'save', 'p', 'p1', '성', '서울'), { minLength: 1, maxLength: 3 }),
    options: fc.record({ prefix: fc.boolean(), match: fc.constantFrom('all', 'any') }),
    teams: fc.array(fc.nat(99), { minLength: 1, maxLength: 3 }),
    scope: fc.constantFrom({}, { at }),
  });
  let matches = 0;
  const property = fc.property(asks, ({ words, options, teams, scope }) => {
    const query = { ...searchFor(words.join(' '), options), where: { team: { in: teams } }, limit: 25, ...scope };
    const paged = (cursor) => {
      const { value } = issues.ask({ ...query, cursor });
      return [...value.rows, ...(value.cursor === undefined ? [] : paged(value.cursor))];
    };
    const expected = issues.rows({ ...query, where: { copy: { in: teams } }, limit: 1000 });
    expect(paged(undefined)).toEqual(expected);
    matches += expected.length;
  });
  fc.assert(property, { seed: 1, numRuns: 80 });
  expect(matches).toBeGreaterThan(500);
});
