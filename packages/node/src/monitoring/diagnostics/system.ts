import * as os from 'node:os';
import { memoryLimitBytes } from '@kimberlite/node-base/memory-limit';
import { version } from '../../platform/version.ts';

/**
 * Describes this process's software and machine. It leaves out the environment and arguments, which may hold secrets.
 */
export function describeSystem(): Readonly<Record<string, unknown>> {
  return {
    kimberlite: version,
    node: process.versions.node,
    v8: process.versions.v8,
    openssl: process.versions.openssl,
    os: `${os.type()} ${os.release()}`,
    architecture: os.arch(),
    cpu: os.cpus()[0]?.model ?? null,
    cores: os.availableParallelism(),
    loadAverage: os.loadavg(),
    memoryLimitBytes: memoryLimitBytes(),
    freeMemoryBytes: os.freemem(),
    time: new Date().toISOString(),
  };
}
