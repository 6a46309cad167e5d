// The archiver has no metrics page, and its resident memory includes garbage that V8 may keep for many minutes. To tell
// that from a leak, the soak preloads a script that collects the garbage and writes down what is left.
import type { TestHost } from '../lab/host.ts';

/** Holds lines of a name and a number, in the archiver's private /tmp. */
export const probeOutput = '/tmp/heap-probe';

const probePath = '/usr/local/lib/heap-probe.cjs';
const probe = String.raw`
  const { renameSync, writeFileSync } = require('node:fs');
  function sample() {
    gc();
    const { heapUsed, external } = process.memoryUsage();
    const lines = ['archiverHeapMiB ' + heapUsed / 2 ** 20, 'archiverExternalMiB ' + external / 2 ** 20, ''];
    writeFileSync('${probeOutput}.new', lines.join('\n'));
    renameSync('${probeOutput}.new', '${probeOutput}');
  }
  // Neither child processes nor workers may overwrite the samples.
  delete process.env.NODE_OPTIONS;
  if (require('node:worker_threads').isMainThread) {
    require('node:v8').setFlagsFromString('--expose-gc');
    globalThis.gc = require('node:vm').runInNewContext('gc');
    sample();
    setInterval(sample, 20000).unref();
  }`;

/** Call this before the host's archiver is installed. */
export async function installHeapProbe(host: TestHost): Promise<void> {
  const dropIns = '/etc/systemd/system/kimberlite-archiver.service.d';
  await host.run(`cat >${probePath}`, probe);
  await host.run(
    `mkdir -p ${dropIns}; cat >${dropIns}/heap-probe.conf`,
    `[Service]\nEnvironment=NODE_OPTIONS=--require=${probePath}\n`,
  );
}
