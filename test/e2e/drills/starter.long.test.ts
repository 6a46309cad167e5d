import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { cli } from '../../support/cli.ts';
import { directoryForTest } from '../../support/files.ts';
import { Project } from '../install/project.ts';
import { install } from '../install/starter.ts';

test('a new project passes `npm run drill`, and fails it with the mistake that the manual suggests', async () => {
  const directory = directoryForTest();
  const project = new Project(join(directory, 'shell'));
  onTestFinished(() => project.stop());
  const app = join(directory, 'app');
  expect(await cli(['new', app])).toMatchObject({ code: 0 });
  await install(project, app);
  const drill = (out: string) => project.runIn(app, 'npm', 'run', 'drill', '--', '--seed=1', `--out=../${out}`);
  const page = () => readFileSync(join(app, 'drill.html'), 'utf8');

  expect(await drill('correct')).toMatch(/PASS after 2 faults.*every vote counts once +1 +held at the end/s);
  expect(page()).toContain('<title>PASS');

  const module = join(app, 'server/app.ts');
  writeFileSync(module, readFileSync(module, 'utf8').replace('.min(1)', ''));
  await expect(drill('broken')).rejects.toThrow(/"no idea is blank" failed.*\n {2}> [^\n]*suggest {"text":" "}/s);
  expect(page()).toContain('<title>FAIL');
}, 600_000);
