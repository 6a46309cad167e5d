import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { until } from '../../support/wait.ts';
import { DrillPlace } from './drill-place.ts';

/** Starts a drill over the page of an earlier one that passed. No node starts, because the module never loads. */
function drill(source: string, ...flags: string[]) {
  const place = new DrillPlace();
  const [file, report] = [join(place.path, 'drill.mjs'), join(place.path, 'drill.html')];
  writeFileSync(file, source);
  writeFileSync(report, 'PASS');
  const command = place.drill('--workload', file, '--module', file, '--report', report, ...flags);
  return { place, command, page: () => readFileSync(report, 'utf8') };
}

test('--all stops at a faulty module, whose error shows no password', async () => {
  const { command, page } = drill("throw new Error('cannot use ?password=hunter2');", '--all', '--json');
  expect((await command.ended).code).toBe(1);
  expect(JSON.parse(command.out)).toMatchObject([
    { verdict: 'fail', problems: [expect.stringContaining('cannot use')] },
  ]);
  expect(command.err).toContain('the workload module is faulty; not run: kill-all');
  expect(command.out + command.err + page()).not.toMatch(/PASS|hunter2/);
});

test('a module that hangs leaves no PASS, before or after Ctrl-C', async () => {
  const { place, command, page } = drill(
    "import fs from 'node:fs'; fs.writeFileSync(new URL('loading', import.meta.url), ''); await new Promise(() => {});",
  );
  await until('the module is loading', () => existsSync(join(place.path, 'loading')));
  expect(page()).toContain('NO VERDICT');
  command.child.kill('SIGINT');
  expect((await command.ended).code).toBe(1);
  expect(page()).toContain('interrupted');
  expect(command.out + page()).not.toContain('PASS');
});
