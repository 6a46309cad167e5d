import { openSync, readSync } from 'node:fs';

const schedstat = openSync('/proc/thread-self/schedstat');
const buffer = Buffer.alloc(64);

function threadUs() {
  // Linux otherwise updates a running thread's time only at each tick.
  process.cpuUsage();
  const length = readSync(schedstat, buffer, 0, buffer.length, 0);
  return Number.parseInt(buffer.toString('latin1', 0, length), 10) / 1000;
}

/** Returns the result of `work`, and the CPU microseconds that it took on this thread. */
export function onThread(work) {
  const beganUs = threadUs();
  const result = work();
  return { result, us: threadUs() - beganUs };
}
