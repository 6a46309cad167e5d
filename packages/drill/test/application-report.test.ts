import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { withoutSecrets } from '../src/application-report/secrets.ts';
import { withApplicationReport } from '../src/application-report/summary.ts';
import type { ApplicationRecord, CallTotals, Commit, InvariantRecord, UserCall } from '../src/application/record.ts';
import { checkApplication } from '../src/front-end/application.ts';
import { chooseScenarios, runnableScenarios } from '../src/front-end/flags.ts';
import { renderPage } from '../src/page/render-page.ts';
import { describeReport } from '../src/report.ts';
import { TimerRuns } from '../src/stage/timer-runs.ts';

const call = (startedAt: number, fields: Partial<UserCall> = {}): UserCall => ({
  ...{ user: 0, kind: 'function', name: 'book', input: '', result: '', outcome: 'ok' },
  ...{ startedAt, endedAt: startedAt + 5 },
  ...fields,
});

const totalsOf = (longest: UserCall, unknown = 0): CallTotals => ({
  ...{ kind: longest.kind, name: longest.name, longest, firstFailure: unknown > 0 ? longest : null },
  ...{
    outcomes: { ok: 10, refused: 2, 'not-applied': 0, unknown },
    refusals: { Taken: 2 },
    failures: { Timeout: unknown },
  },
});

const violated = (message: string, position: number, calls: readonly UserCall[]): InvariantRecord => ({
  ...{ name: 'once', place: 'drill.ts:9', isFinal: false, checks: 4, heldAt: position - 1 },
  violation: { position, at: 20_000, message },
  callsBefore: calls.toSorted((a, b) => a.endedAt - b.endedAt),
});

const work = { totals: [], timerRuns: [], repeats: [], problems: [], leads: [] };
/** A booking of another room every 10 ms, whose position is its time. */
const others = Array.from({ length: 2000 }, (_, index) =>
  call(index * 10, { input: `{"room":${100 + index}}`, position: index * 10 }),
);

function reported(fields: Partial<ApplicationRecord>, env = {}) {
  const fault = { kind: 'kill', replicas: [1], evidence: '', writeGapMs: 9 };
  const cluster = {
    ...{ scenario: 'kill-primary', verdict: 'pass' as const, problems: [], linearizable: true, stateHash: 'ab' },
    ...{ acknowledged: 9, notApplied: 0, unknown: 0, lost: 0, duplicated: 0, diverged: 0, probeReads: 0 },
    ...{ kinds: [], writeGapMs: { p50: 9, max: 9 } },
    faults: [4000, 14_000].map((startedAt) => ({ ...fault, startedAt, endedAt: startedAt + 2000 })),
  };
  const record = {
    ...{ file: 'drill.ts', release: 'r1', users: 8, seed: 1, moduleError: null, work },
    ...{ totals: [], failedCalls: [], live: [], channels: [], invariants: [], problems: [], warnings: [] },
    ...fields,
  };
  const report = withApplicationReport(cluster, record, 0, env);
  const page = renderPage({ settings: [], sections: [{ type: 'ran', about: '', report, timeline: null }] });
  return { report, page, text: describeReport(report), json: JSON.stringify(report) };
}

test('shows both sides of a race with their checks, and nothing that came later', () => {
  const input = '{"room":7}';
  const race = [1, 2].flatMap((user) => [
    call(4990 + user, { user, name: 'isFree', input, result: 'true' }),
    call(5000 + user, { user, input, position: 5000 + user }),
  ]);
  const { report, text } = reported({ invariants: [violated('it returned false', 5002, [...others, ...race])] });
  expect(report.application.invariants[0]?.violation?.calls.map(({ name, user }) => `${name} ${user}`)).toEqual([
    'isFree 1',
    'isFree 2',
    'book 0',
    'book 1',
    'book 2',
  ]);
  expect(text).toContain('held at position 5001, and was first seen to fail at position 5002, 1.01 s after fault 1');
  expect(text).toMatch(/> 5.00 s +#5 user 2 +book {"room":7}\n +→ ok · position 5002 · 5.0 ms · overlaps #3 #4/);
  expect(text).not.toContain('fault 2');
});

test('finds the call and the repeat that a message names, however long ago they were', () => {
  const repeats = others.map(({ startedAt, input }) => ({
    at: startedAt + 7,
    name: 'charge',
    runId: 'r',
    input,
    attempt: 1,
    before: 'markPaid',
  }));
  const invariant = { ...violated('room 130 was charged 2 times', 20_000, others), isFinal: true };
  const { report } = reported({ invariants: [invariant], work: { ...work, repeats } });
  const named = [{ input: '{"room":130}', isRelated: true }];
  expect(report.application.invariants[0]?.violation).toMatchObject({ calls: named, repeats: named });
});

test("shows a failover between a row's first and last calls, and takes no count for an id", () => {
  const calls = Array.from({ length: 20 }, (_, index) => call(index * 100, { input: '{"id":7}', position: index }));
  const invariant = violated('{"roomId":7,"guests":102}; {"roomId":103}', 20_000, [...others, ...calls]);
  const { report } = reported({ invariants: [{ ...invariant, isFinal: true }] });
  const text = describeReport({
    ...report,
    application: { ...report.application, failovers: [{ at: 950, primary: 2 }] },
  });
  expect(text).toMatch(/0.00 s +#1 .*0.95 s +failover +node 2 .*1.90 s +#6 /s);
  expect(text).not.toContain('{"room":');
});

describe("a commit that is no user's", () => {
  /** The trace of a violation at position 5005. `$timers` has these rows at positions 4900 and 5200. */
  function traced(cause: Commit['cause'], readings: readonly (readonly object[])[], calls: readonly UserCall[] = []) {
    const runs = new TimerRuns();
    const row = {
      dueAt: 5_000_000,
      scheduledAt: 0,
      runs: 0,
      lastRunAt: 5_005_000,
      lastPosition: null,
      lastError: null,
    };
    for (const [index, rows] of readings.entries()) {
      const position = 4900 + 300 * index;
      runs.observe(
        rows.map((each) => ({ ...row, ...each })),
        { position, timestamp: 1000 * position, at: position },
      );
    }
    const invariant = violated('{"lot":"vase"}', 5005, [...others, ...calls]);
    const violation = { ...invariant.violation, commit: { at: 5005, cause, changes: 'update lots {"lot":"vase"}' } };
    const { text, page } = reported({
      invariants: [{ ...invariant, violation }],
      work: { ...work, timerRuns: runs.all },
    });
    return { page, marked: text.match(/(?<=^ +)[>?] .*/gm)?.map((line) => line.replace(/ +[\d.]+ s|(?<= ) +/g, '')) };
  }
  const commit = '> commit update lots {"lot":"vase"}';

  test('is found among a thousand timers of one command', () => {
    const names = [...Array.from({ length: 1000 }, (_, index) => `close:${index}`), 'close:vase'];
    const { marked, page } = traced('timer', [[], names.map((timer) => ({ timer, runs: 1, lastPosition: 5005 }))]);
    expect(marked).toEqual(expect.arrayContaining(['> timer close:vase', commit]));
    expect(marked?.length).toBeLessThan(12);
    expect(page).toContain('close:vase');
  });

  test('is traced to a timer that has run again since', () => {
    const other = { timer: 'other', runs: 1, lastPosition: 5100 };
    const readings = [[{ timer: 'tick' }], [{ timer: 'tick', runs: 3, lastPosition: 5150 }, other]];
    expect(traced('timer', readings).marked).toEqual(['> timer tick', commit]);
  });

  test('may be that of a timer that has set itself again, or is gone', () => {
    const later = { timer: 'later', dueAt: 9e9 };
    const readings = [[{ timer: 'again' }, { timer: 'gone' }, later], [{ timer: 'again', scheduledAt: 5_005_000 }]];
    expect(traced('timer', readings).marked).toEqual(['? timer again', '? timer gone', commit]);
  });

  test.each([
    ['a call without an answer', { outcome: 'unknown' }],
    ['an action that made further calls', { position: 5055 }],
  ] as const)('may be that of %s', (_, fields) => {
    const { marked } = traced('call', [], [call(4000, { name: 'sell', input: '"vase"', endedAt: 9000, ...fields })]);
    expect(marked).toEqual(['? #1 user 0 sell "vase"', commit]);
  });

  test('is marked alone if rows have expired', () => expect(traced('expiry', []).marked).toEqual([commit]));
});

test('names the three checks of a channel in the text, the page and the JSON', () => {
  const violations = { order: 0, completeness: 2, removal: 0 };
  const channel = { name: 'chat', subscriptions: 8, messages: 90, removals: 1, gaps: 0, violations };
  const { text, page, report } = reported({ channels: [{ ...channel, unchecked: ['removal'] }] });
  for (const form of [text, page])
    expect(form).toContain('order held · completeness FAILED ×2 · removal not fully checked');
  expect(report.application.channels).toMatchObject([channel]);
});

test('lists the worst of 500 functions first, and keeps all in the page and the JSON', () => {
  const totals = Array.from({ length: 500 }, (_, index) =>
    totalsOf(call(0, { name: `f${index}`, endedAt: index }), index === 20 ? 3 : 0),
  );
  const { report, text, page } = reported({ totals });
  expect(text).toMatch(/errors\n +f20 +15 +2 +3 +20 ms +Timeout ×3 · Taken ×2.*\n +f499 +12 +2 +0 +499 ms/);
  expect(text.split('\n').length).toBeLessThan(30);
  expect(page).toMatch(/<summary>485 more<.*>f0</s);
  expect(report.application.calls).toHaveLength(500);
});

test("hides the secrets of the workload's env", () => {
  const env = { PAY_KEY: 'sk_s3cr3t', CHAT_WEBHOOK: 'http://localhost/s3cr3t?wait', PAY_URL: 'http://localhost/pay' };
  const leads = ['it sent POST http://localhost/s3cr3t again', `it sent POST ${env.PAY_URL} again`];
  const { text, page, json } = reported({ problems: ['sk_s3cr3t has expired'], work: { ...work, leads } }, env);
  expect(text + page + json).not.toContain('s3cr3t');
  expect(text).toContain(env.PAY_URL);
});

test("keeps users' text as text, and their secrets out of every form", () => {
  const odd = '<img src=x>\u001b[2J\nkill-primary: PASS';
  const made = call(0, {
    name: odd,
    input: '{"newPassword":"hunter2-x"}',
    result: `hunter2-x is weak ${odd}`,
    position: 1,
  });
  const invariants = [{ ...violated(odd, 1, [made]), name: odd }];
  const { text, page, json } = reported({
    totals: [totalsOf(made, 1)],
    invariants,
    problems: [made.result],
    warnings: [odd],
  });
  expect(text.match(/^\s*kill-primary: \w+/gm)).toEqual(['kill-primary: FAIL']);
  expect(text + page).not.toContain('\u001b');
  expect(page).not.toContain('<img');
  expect(text + page + json).not.toContain('hunter2');
});

test.each([
  '{"password":"a\\"s3cr3t"}',
  '{"id":1,"accessToken":"s3cr3t',
  '{"body":"{\\"api_key\\":\\"s3cr3t\\"}"}',
  '{"backupCodes":["a","s3cr3t"]}',
  "{ secret: 's3cr3t' }",
  'https://app.example/verify?a=1&token=s3cr3t',
  'Cookie: a=b; c=s3cr3t',
  'Bearer s3cr3t-s3cr3t',
  'postgres://ada:s3cr3t@db',
  'eyJhbGciOiJFZERTQSJ9.e30.s3cr3t',
])('hides the secret in %s', (text) => expect(withoutSecrets(text)).not.toContain('s3cr3t'));

test('hides any password and nothing beside it', () => {
  const rest = { passenger: 'Ada', tokens: 3, key: 'a' };
  const hides = (password: string) =>
    expect(withoutSecrets(JSON.stringify({ password, ...rest }))).toBe(
      JSON.stringify({ password: '[hidden]', ...rest }),
    );
  fc.assert(
    fc.property(fc.string({ minLength: 1 }), (password) => void hides(password)),
    { seed: 1, numRuns: 2000 },
  );
});

test('a faulty module passes in no form', () => {
  const { text, page, report } = reported({ moduleError: 'drill.ts:3: oops', problems: ['drill.ts:3: oops'] });
  expect(report.verdict).toBe('fail');
  expect(text + page).not.toContain('PASS');
});

test('an application has a default scenario only on a scratch cluster, and skips those that cannot run it', async () => {
  const flags = { workload: 'drill.ts' };
  expect(chooseScenarios(undefined, flags)).toEqual(['kill-primary']);
  expect(() => chooseScenarios(undefined, { ...flags, endpoints: 'ws://127.0.0.1:1' })).toThrow('Missing scenario');
  expect(await runnableScenarios(['web-flood', 'transfer'], { ...flags, all: true }, () => {})).toEqual(['transfer']);
  await expect(runnableScenarios(['web-flood'], flags, () => {})).rejects.toThrow('cannot run an application');
  expect(() => checkApplication({ workload: 'mixd' }, import.meta.dirname)).toThrow('Unknown workload "mixd"');
  expect(() => checkApplication({ workload: 'plain', users: 3 }, '.')).toThrow('--users applies only');
});
