import { expect, test } from 'vitest';
import { serializability } from '../src/checkers/serializability.ts';
import { platformHasher } from '../src/front-end/platform-hasher.ts';
import { runSeed } from '../src/run.ts';
import { itemTable as table, programTenants } from '../src/workloads/programs.ts';

const [tenantId] = programTenants;
const count = { id: 1, steps: [{ type: 'count', shelf: 1 }] };
const traceOf = (program, ...seen) => ({ program, salt: 0, seen });
const committed = (trace) => [
  { type: 'Transaction', tenantId },
  { ok: true, result: { row: { json: JSON.stringify(trace) } } },
];
const answered = (position, trace, floor = 0) => ({
  kind: 'query',
  tenantId,
  program: trace.program,
  floor,
  end: { type: 'read', position, trace },
});

/** The failures for a log with one command per op, and for calls that end after it. */
function judge(log, ...calls): string[] {
  const failures: string[] = [];
  const onEntry = (listener) =>
    log.forEach(([command, outcome], op) =>
      listener({
        request: { op, timestamp: op * 1_000 },
        position: op + 1,
        commands: [command],
        outcomes: [outcome],
        effects: [],
      }),
    );
  const checker = serializability({}, { onEntry }, (kind, message) => void failures.push(`${kind}: ${message}`));
  for (const call of calls) checker.programEnded(call);
  checker.ended({ replicas: [{}] });
  return failures;
}

const good = committed(traceOf(count, [[0]]));

test('a commit must have seen the model, and happens once', () => {
  expect(judge([good])).toEqual([]);
  expect(judge([committed(traceOf(count, [[1]]))])).toEqual([expect.stringContaining('what it saw is [[[1]]]')]);
  expect(judge([good, good])).toEqual([expect.stringContaining('commits twice, at 1 and 2')]);
});

test("the kernel's changes must be the model's", () => {
  const upsert = { type: 'Upsert', tenantId, table, row: { id: 1, shelf: 1, value: 1 } };
  expect(judge([[upsert, { ok: true }]])).toEqual([expect.stringContaining('the table of tenant')]);
});

test('a read must match its position, which is not before an acknowledged one', () => {
  const look = { id: 2, steps: count.steps };
  expect(judge([good], answered(1, traceOf(look, [[0]]), 1))).toEqual([]);
  expect(judge([good], answered(1, traceOf(look, [[2]])))).toEqual([expect.stringContaining('saw [[[2]]]')]);
  expect(judge([good], answered(0, traceOf(look, [[0]]), 1))).toEqual([expect.stringContaining('after position 1')]);
});

test("a rejection must be the model's, and must not have committed", () => {
  const rejected = (program, code) => ({
    kind: 'mutation',
    tenantId,
    program,
    floor: 0,
    end: { type: 'outcome', outcome: { ok: false, position: 1, error: { code } } },
  });
  const remove = { id: 2, steps: [{ type: 'remove', id: 1 }] };
  expect(judge([good], rejected(remove, 'RowNotFound'))).toEqual([]);
  expect(judge([good], rejected(remove, 'DuplicateKey'))).toEqual([expect.stringContaining('has the error')]);
  expect(judge([good], { program: count, end: { type: 'terminated' } })).toEqual([
    expect.stringContaining('reported to change nothing'),
  ]);
});

test('a timer that never runs fails as liveness', () => {
  const schedule = { id: 2, steps: [{ type: 'schedule', timer: 'a', timing: 'once', ms: 5, program: count }] };
  expect(judge([committed(traceOf(schedule))])).toEqual([expect.stringMatching(/^liveness: timer a .* has not run/)]);
});

test('functions and transactions stay serializable through crashes and an upgrade', () => {
  const workload = { keys: 4, window: 3, thinkUs: 30_000, plenty: 200, readRate: 0.1, sharedRate: 0, programRate: 0.7 };
  const plan = { clients: ['sdk', 'plain', 'sdk'] as const, workload, checkpointInterval: 16 };
  const faults = ['crash', 'upgrade'] as const;
  expect(runSeed(1, { nodes: 3, seconds: 2, faults, plan }, platformHasher).failure).toBeNull();
});
