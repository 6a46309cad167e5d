import { expect, test } from 'vitest';
import { CliFailure } from '../src/failure.ts';

test("a refused migration keeps its lines, unlike the SDK's other errors", () => {
  const report = { code: 'InvalidCommand', message: 'Refused:\n- a\u001b', outcome: 'not-applied' };
  expect(new CliFailure({ ...report, refused: ['a'] }).printable).toBe('Refused:\n  - a\\u001b');
  expect(new CliFailure(report).printable).not.toContain('\n');
});
