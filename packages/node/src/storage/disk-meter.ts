import type { Completion, Disk } from '@kimberlite/log';
import { Durations } from '@kimberlite/node-base/durations';

/** Only the log's files are timed. A checkpoint's sync covers far more data, and no request waits for it. */
const isLogFile = (file: string): boolean => file.startsWith('segment-') || file.startsWith('headers-');

/** Counts the pending writes of a disk, and times those that make an op durable. */
export class DiskMeter {
  readonly disk: Disk;
  /**
   * The durations of the log's durable writes and syncs. They include the wait for a thread, and for the event loop to
   * take the result.
   */
  readonly syncs = new Durations();
  pendingWrites = 0;
  completedWrites = 0;
  private readonly nowMs: () => number;

  constructor(disk: Disk, nowMs: () => number = () => performance.now()) {
    this.nowMs = nowMs;
    this.disk = {
      list: (done) => disk.list(done),
      size: (file, done) => disk.size(file, done),
      read: (file, offset, lengthBytes, done, spare) => disk.read(file, offset, lengthBytes, done, spare),
      free: (done) => disk.free(done),
      rename: (from, to, done) => disk.rename(from, to, done),
      remove: (file, done) => disk.remove(file, done),
      create: (file, sizeBytes, done) => disk.create(file, sizeBytes, this.track(done)),
      append: (file, bytes, done) => disk.append(file, bytes, this.track(done)),
      write: (file, offset, bytes, done) => disk.write(file, offset, bytes, this.track(done)),
      writeDurable: (file, offset, bytes, done) =>
        disk.writeDurable(file, offset, bytes, this.track(done, isLogFile(file))),
      sync: (file, done) => disk.sync(file, this.track(done, isLogFile(file))),
      syncDirectory: (done) => disk.syncDirectory(this.track(done)),
      ...(disk.readNow && { readNow: disk.readNow.bind(disk) }),
    };
  }

  private track(done: Completion<void>, isTimed = false): Completion<void> {
    const startMs = isTimed ? this.nowMs() : 0;
    this.pendingWrites += 1;
    return (result) => {
      this.pendingWrites -= 1;
      this.completedWrites += 1;
      if (isTimed && result.ok) this.syncs.add((this.nowMs() - startMs) * 1000);
      done(result);
    };
  }
}
