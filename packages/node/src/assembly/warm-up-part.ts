import { scheduleWarmUp } from '@kimberlite/app-runtime';
import { WarmUp } from '@kimberlite/functions/runtime';
import { nodeHasher } from '@kimberlite/node-base/checksums';
import type { NodeAssembly } from './node-assembly.ts';

export function startWarmUp({ host, functions, logger, closing }: NodeAssembly): void {
  scheduleWarmUp({
    backupPosition: () => {
      const status = host.phase === 'failed' || functions.runner.loads === 0 ? undefined : host.status();
      return status?.status === 'normal' && status.role === 'backup' ? status.position : null;
    },
    begin: () => new WarmUp({ nowMs: () => performance.now(), hasher: nodeHasher }),
    logger,
    closed: closing.signal,
  });
}
