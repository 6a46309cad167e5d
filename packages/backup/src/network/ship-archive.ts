import { setTimeout as sleep } from 'node:timers/promises';
import { fail } from '@kimberlite/tooling';
import type { ArchiveWriter } from './archive-writer.ts';
import { tryToClean } from '../store/clean-store.ts';
import type { Spool } from '../store/spool.ts';
import type { MetricsReporter } from './metrics-reporter.ts';

const pollMs = 50;
/** An idle archive is still written this often, to record that it is complete and to notice a failed store. */
const idleEveryMs = 30_000;
/** How long an archiver that is ending waits for the store. Kubernetes allows 30 seconds. */
const lastUploadMsMax = 20_000;

export interface Shipping {
  readonly writer: ArchiveWriter;
  readonly spool: Spool;
  readonly metrics: MetricsReporter;
}

/** Uploads the archive, and only then counts its successes. */
export async function shipArchive({ writer, spool, metrics }: Shipping, signal: AbortSignal): Promise<void> {
  const success = metrics.localSuccess();
  await spool.ship(writer.catalog, signal);
  metrics.noteStored(success);
}

/** Uploads each change, at most once per `uploadEveryMs`. */
export async function keepShipping(shipping: Shipping, uploadEveryMs: number, signal: AbortSignal): Promise<never> {
  const { writer, metrics } = shipping;
  const news = (): string => {
    const { ranges, ...settings } = writer.catalog;
    const { verifiedAtMs, currentAtMs } = metrics.localSuccess();
    const { end, state } = writer.log;
    return JSON.stringify([settings, ranges.length, end.op, state?.op, verifiedAtMs, currentAtMs === null]);
  };
  for (;;) {
    const [shipped, startMs] = [news(), performance.now()];
    await shipArchive(shipping, signal);
    const isDue = (sinceMs: number): boolean =>
      sinceMs >= uploadEveryMs && (sinceMs >= idleEveryMs || news() !== shipped);
    while (!isDue(performance.now() - startMs)) await sleep(pollMs, undefined, { signal });
  }
}

/** The upload of an archiver that is ending. */
export async function shipRest(
  { catalog, log }: ArchiveWriter,
  spool: Spool,
  signal = AbortSignal.timeout(lastUploadMsMax),
): Promise<void> {
  const { store, spoolPath, warn } = spool.destination;
  try {
    await spool.ship(catalog, signal, { isLast: true });
    await tryToClean(async () => (await spool.writer(signal)).removeGarbage(signal), warn);
  } catch (error) {
    if (!signal.aborted) throw error;
    if (spool.storedOp === log.end.op) return;
    throw fail(
      'StoreUnavailable',
      `${store.location} may lack ops up to op ${log.end.op}. They remain in ${spoolPath}.`,
      'Start the archiver again with the same --spool-dir to upload them.',
    );
  }
}
