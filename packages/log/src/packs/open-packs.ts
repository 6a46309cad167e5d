import type { Result } from '@kimberlite/base';
import { defaultGeometry, packBytesMin, unfinishedName } from '../format/layout.ts';
import type { LogError } from '../log-error.ts';
import { call, type Job, Jobs, pause, removeFile, runJob } from './jobs.ts';
import type { PackOptions } from './load-pack.ts';
import { PackFiles } from './pack-files.ts';
import { Packs } from './packs.ts';
import type { PackStore, SegmentReader } from './segment-store.ts';
import { segmentReader } from './walk.ts';

export interface PackStoreOptions extends PackOptions {
  /** Called once if a write or sync fails; nothing completes afterwards. */
  readonly onFatal: (error: Error) => void;
}

/** Reads the indexes of a directory's packs. It changes nothing, so it also works beside a running node. */
export function openPackReader(options: PackOptions, done: (result: Result<SegmentReader, LogError>) => void): void {
  runJob(loadReader(options), done);
}

/** Opens a directory, which may be empty, as a store of segments. No other process may change its packs. */
export function openPackStore(options: PackStoreOptions, done: (result: Result<PackStore, LogError>) => void): void {
  runJob(loadStore(options), done);
}

function* loadReader(options: PackOptions): Job<SegmentReader> {
  const files = new PackFiles(options, 'reader');
  yield* files.refresh();
  // The jobs need no failure handler, because reads report failures as missing segments.
  return segmentReader(files, new Jobs(() => {}));
}

function* loadStore(options: PackStoreOptions): Job<PackStore> {
  const { disk, onFatal } = options;
  const names = yield* call<readonly string[]>((done) => disk.list(done));
  for (const file of names) if (file.startsWith(unfinishedName('pack-'))) yield* removeFile(disk, file);
  // Sync the directory first, because a killed process can leave a file name that is visible but not durable.
  yield* call((done) => disk.syncDirectory(done));
  const files = new PackFiles(options, 'owner');
  yield* files.load(names);
  const packs: Packs = new Packs({
    files,
    packBytesMin: packBytesMin(defaultGeometry),
    *roots() {
      yield* pause(disk);
      return { names: packs.held, isComplete: true };
    },
    // Start only rounds that merge small packs. Any other round drops unreferenced segments, and the caller may not yet
    // have declared the roots that it needs.
    onNeed: (goal) => goal === 'merge' && packs.reclaimer.request(goal),
    onFailure: ({ code, file, message }) => onFatal(new Error(`The disk failed (${code}, ${file}): ${message}`)),
  });
  return {
    write: (steps, done) => {
      const release = packs.reclaimer.protect();
      packs.jobs.run(packs.write(steps), (written) => {
        done(written);
        release();
      });
    },
    reclaim: (goal, done) => packs.jobs.run(packs.reclaim(goal), ({ isFinished }) => done(isFinished)),
    usedBytes: () => packs.usedBytes(),
    close: (done) => packs.close(() => runJob(pause(disk), () => done())),
    ...packs.segments,
  };
}
