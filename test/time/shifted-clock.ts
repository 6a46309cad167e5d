import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Shifts the wall clock of the processes that are started with `environment`, and of no others. */
export function shiftedClock(directory: string) {
  const file = join(directory, 'clock-shift');
  const set = (ms: number): void => {
    writeFileSync(`${file}.new`, String(ms));
    renameSync(`${file}.new`, file);
  };
  set(0);
  const preload = `${file}.cjs`;
  writeFileSync(
    preload,
    `const read = () => Number(require('node:fs').readFileSync(${JSON.stringify(file)}, 'utf8'));
const real = Date.now;
let shift = read();
setInterval(() => { shift = read(); }, 50).unref();
Date.now = () => real() + shift;`,
  );
  return { set, environment: () => ({ NODE_OPTIONS: `--require ${JSON.stringify(preload)}` }) };
}
