import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, test } from 'vitest';
import { directoryForTest } from '../../support/files.ts';
import { writeEntries } from '../golden/golden-text.ts';
import { recordTypes } from '../types/generate.ts';
import { programsBefore } from '../types/programs.ts';
import { buildRelease } from './build.ts';
import { recordExamples } from '../examples/documented.ts';
import { recordManual } from '../examples/manual.ts';
import { listExports } from './exports.ts';
import { Fixtures } from './fixtures.ts';
import { runGeneratedCases } from './generated.ts';
import { recordClub } from './record-club.ts';
import { recordClusterUp } from './record-cluster-up.ts';
import { recordIndexBuild } from './record-index-build.ts';
import { recordMachine } from './record-machine.ts';
import { recordMoves } from './record-moves.ts';
import { recordRestored } from './record-restored.ts';
import { recordTables } from './record-tables.ts';
import { Recorder } from './recorder.ts';
import { releases } from './releases.ts';
import { listNames } from './surface.ts';

async function recordSurface(recorder: Recorder): Promise<void> {
  const { build, release } = recorder;
  recorder.writeLines('exports.txt', await listExports(build));
  recorder.write('examples.txt', recordExamples(release));
  if (release.protocol >= 5) recorder.write('manual.txt', recordManual(build));
  recorder.writeLines('names.txt', await listNames(build));
  recorder.write('types.txt', await recordTypes(build, (entry) => programsBefore(release, entry)));
}

const recordGenerated = (recorder: Recorder): void =>
  recorder.write('generated.txt', writeEntries(runGeneratedCases(recorder.build, recorder.release.protocol)));

/** Each part has the protocol version that it needs, and a file which shows that it has been recorded. */
const parts = [
  { since: 1, file: 'types.txt', record: recordSurface },
  { since: 1, file: 'generated.txt', record: recordGenerated },
  { since: 1, file: 'backup-verify.txt', record: recordTables },
  { since: 2, file: 'machine-directory-verify.txt', record: recordMachine },
  { since: 4, file: 'move-target-verify.txt', record: recordMoves },
  { since: 5, file: 'club-archive-verify.txt', record: recordClub },
  { since: 5, file: 'index-build-verify.txt', record: recordIndexBuild },
  { since: 6, file: 'restored-verify.txt', record: recordRestored },
  { since: 6, file: 'cluster-up-verify.txt', record: recordClusterUp },
];

describe.each(releases)('with a build of release $name', (release) => {
  const fixtures = new Fixtures(release);
  for (const { file, record } of parts.filter(({ since }) => since <= release.protocol))
    test(record.name, async ({ skip }) => {
      skip(existsSync(fixtures.path(file)), 'a release is recorded only once');
      mkdirSync(fixtures.path(''), { recursive: true });
      await record(new Recorder(release, buildRelease(release)), join(directoryForTest(), 'recorded'));
    });
});
