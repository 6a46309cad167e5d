// V8 may keep garbage for longer than a quarter of the soak, so a quarter's mean would depend on when it collects. To
// tell garbage from a leak, the soak preloads scripts that collect it every 20 seconds.
import type { TestHost } from '../lab/host.ts';

/** Holds lines of a name and a number, in the archiver's private /tmp. */
export const probeOutput = '/tmp/heap-probe';

/** Each unit's script defines `collect`. */
const probes = {
  // A blocking collection could cost the node its view, so this starts an incremental one, as `startCollection` in
  // packages/node does. The node's metrics show what is left.
  kimberlite: `
    function collect() {
      const trigger = new ArrayBuffer(65 * 2 ** 20, { maxByteLength: 65 * 2 ** 20 });
      const { port1 } = new MessageChannel();
      port1.close();
      port1.postMessage(null, [trigger]);
    }`,
  // The archiver has no metrics page, so this also writes down what is left.
  'kimberlite-archiver': String.raw`
    const { renameSync, writeFileSync } = require('node:fs');
    require('node:v8').setFlagsFromString('--expose-gc');
    const gc = require('node:vm').runInNewContext('gc');
    function collect() {
      gc();
      const { heapUsed, external } = process.memoryUsage();
      const lines = ['archiverHeapMiB ' + heapUsed / 2 ** 20, 'archiverExternalMiB ' + external / 2 ** 20, ''];
      writeFileSync('${probeOutput}.new', lines.join('\n'));
      renameSync('${probeOutput}.new', '${probeOutput}');
    }`,
};

/** Only the main thread of the unit's main process runs the probe. */
const scriptOf = (probe: string): string => `
  delete process.env.NODE_OPTIONS;
  if (require('node:worker_threads').isMainThread) {
    ${probe}
    collect();
    setInterval(collect, 20000).unref();
  }`;

/** Call this before the host's node and archiver are installed. */
export async function installHeapProbes(host: TestHost): Promise<void> {
  for (const [unit, probe] of Object.entries(probes)) {
    const path = `/usr/local/lib/${unit}-heap-probe.cjs`;
    const dropIns = `/etc/systemd/system/${unit}.service.d`;
    await host.run(`cat >${path}`, scriptOf(probe));
    await host.run(
      `mkdir -p ${dropIns}; cat >${dropIns}/heap-probe.conf`,
      `[Service]\nEnvironment=NODE_OPTIONS=--require=${path}\n`,
    );
  }
}
