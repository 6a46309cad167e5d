import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished, test } from 'vitest';
import { temporaryDirectory } from '../../support/files.ts';
import { writeEntries } from '../golden/golden-text.ts';
import { recordTypes } from '../types/generate.ts';
import { programsBefore } from '../types/programs.ts';
import { buildRelease } from './build.ts';
import { recordExamples } from '../examples/documented.ts';
import { listExports } from './exports.ts';
import { Fixtures } from './fixtures.ts';
import { runGeneratedCases } from './generated.ts';
import { recordMachine } from './record-machine.ts';
import { recordMoves } from './record-moves.ts';
import { recordTables } from './record-tables.ts';
import { Recorder } from './recorder.ts';
import { releases } from './releases.ts';
import { listNames } from './surface.ts';

test.for(releases)('record the fixtures with a build of release $name', async (release, { skip }) => {
  const folder = new Fixtures(release).path('');
  skip(existsSync(folder), 'a release is recorded only once');
  const scratch = temporaryDirectory();
  onTestFinished(scratch.remove);
  const build = buildRelease(release);
  const recorder = new Recorder(release, build);
  mkdirSync(folder);
  recorder.writeLines('exports.txt', await listExports(build));
  recorder.write('examples.txt', recordExamples(release));
  recorder.writeLines('names.txt', await listNames(build));
  recorder.write('generated.txt', writeEntries(runGeneratedCases(build, release.protocol)));
  await recordTables(recorder, join(scratch.path, 'tables'));
  if (release.protocol >= 2) await recordMachine(recorder, join(scratch.path, 'machine'));
  if (release.protocol >= 4) await recordMoves(recorder, join(scratch.path, 'moves'));
});

test.for(releases)('record programs with the types of release $name', async (release, { skip }) => {
  skip(existsSync(new Fixtures(release).path('types.txt')), 'a release is recorded only once');
  const recorder = new Recorder(release, buildRelease(release));
  recorder.write('types.txt', await recordTypes(recorder.build, (entry) => programsBefore(release, entry)));
});
