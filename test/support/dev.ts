import { spawnCli } from './cli.ts';
import type { TestProcess } from './process.ts';

/** The last line that `kimberlite dev` and `kimberlite fork` print when they are up. */
export const upLine = 'Ctrl-C stops it';

export interface DevCluster {
  readonly process: TestProcess;
  readonly basePort: number;
  readonly endpoints: string;
  readonly directory: string;
  readonly stop: () => Promise<void>;
}

/** Runs `kimberlite dev` and waits until it is up. For tests of that command; others use `startCluster`. */
export async function startDev(
  directory: string,
  basePort: number,
  flags: readonly string[] = [],
): Promise<DevCluster> {
  const process = spawnCli(['dev', '--data-dir', directory, '--base-port', String(basePort), ...flags]);
  const stop = async (): Promise<void> => void (await process.kill('SIGTERM'));
  try {
    await process.prints(upLine);
  } catch (error) {
    await stop();
    throw error;
  }
  const endpoints = [0, 1, 2].map((i) => `ws://127.0.0.1:${basePort + i}`).join(',');
  return { process, basePort, endpoints, directory, stop };
}
