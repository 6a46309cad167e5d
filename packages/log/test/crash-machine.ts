import type { Result } from '@kimberlite/base';
import { type LogError, type OpenedLog, openLog, verifyLog, type VerifyReport } from '@kimberlite/log';
import { CrashDisk, type Image } from './crash-images.ts';
import { identity, unwrap } from './harness.ts';

export const inOrder = (): number => 0;

/** A machine with a disk, and an observer that inspects the disk after every step. */
export class Machine {
  readonly disk: CrashDisk;
  private readonly seen: () => void;

  constructor(image: Image, pick: (count: number) => number = inOrder, seen: () => void = () => {}) {
    this.disk = new CrashDisk(image, pick);
    this.seen = seen;
  }

  until(isOver: () => boolean): void {
    for (this.seen(); !isOver(); this.seen()) if (!this.disk.step()) throw new Error('nothing goes on');
  }

  await<T>(start: (done: (value: T) => void) => void): T {
    const ended: T[] = [];
    start((value) => void ended.push(value));
    this.until(() => ended.length > 0);
    return ended[0] as T;
  }

  rest(): void {
    for (this.seen(); this.disk.step();) this.seen();
  }

  open(): OpenedLog {
    const onFatal = (error: Error): void => {
      throw error;
    };
    return unwrap(
      this.await<Result<OpenedLog, LogError>>((done) => openLog({ ...identity, disk: this.disk, onFatal }, done)),
    );
  }
}

export function verify(m: Machine): VerifyReport {
  const options = { ...identity, disk: m.disk, running: false };
  return unwrap(m.await<Result<VerifyReport, LogError>>((done) => verifyLog(options, done)));
}
