import { readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { Application } from './application.ts';
import { type Mistake, withMistake } from './mistakes.ts';

const passes = Number(process.env.DRILL_PASSES ?? 10);

/** The invariant that each mistake breaks, and the lines that lead to its cause. */
const findings: Record<Mistake, readonly [string, ...RegExp[]]> = {
  separateCheck: ['no invoice is paid twice', /payInvoice (\{"id":\d+\})\n.*overlaps[^]*payInvoice \1\n/],
  noKey: [
    'each payment is charged once',
    /repeat +charge .*\n.*ended before it called markPaid/,
    /"charge" was repeated, it sent POST \S+\/pay again without an Idempotency-Key/,
  ],
  moduleVariable: ['invoice numbers are unique', /> .*addInvoice .*\n.*"number":1\b/, /after fault 1 began/],
};

test('one workload finds each mistake, and passes the correct application', { timeout: 3_600_000 }, async () => {
  const directory = directoryForTest();
  const app = await Application.create(directory);
  const module = join(app.path, 'server/app.ts');
  const correct = readFileSync(module, 'utf8');
  const drill = async (name: string, source: string, ...flags: string[]) => {
    writeFileSync(module, source);
    const report = resolve(process.env.SCREENSHOTS ?? directory, `drill-${name}`);
    const args = ['drill', '--workload', 'drill.ts', '--rounds', '1', '--report', `${report}.html`, ...flags];
    const bin = join(app.path, 'node_modules/.bin/kimberlite');
    const { code, out, err } = await cli(args, { bin, cwd: app.path, env: { TMPDIR: directory } });
    writeFileSync(`${report}.txt`, err + out);
    return { code, text: err + out };
  };

  for (const [mistake, [invariant, ...clues]] of Object.entries(findings)) {
    const { code, text } = await drill(mistake, withMistake(correct, mistake as Mistake), '--seed', '1');
    expect.soft(code, text).toBe(1);
    expect.soft(text.match(/^ +! .*/gm), text).toEqual([expect.stringContaining(`"${invariant}"`)]);
    for (const clue of clues) expect.soft(text).toMatch(clue);
  }
  for (let seed = 1; seed <= passes; seed++) {
    const { code, text } = await drill(
      `correct-${seed}`,
      correct,
      '--seed',
      `${seed}`,
      ...(seed % 2 === 1 ? ['--secure'] : []),
    );
    expect(code, text).toBe(0);
    expect(text).toMatch(/action charge +[1-9]\d* +[1-9]/);
    expect(text).not.toContain('Idempotency-Key');
  }
});
