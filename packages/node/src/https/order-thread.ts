import { on } from 'node:events';
import { existsSync } from 'node:fs';
import { Worker } from 'node:worker_threads';
import type { OpenOrder, Pair, Subject } from './certificate-record.ts';

export interface OrderInput extends Subject {
  readonly accountKey: string;
  readonly email: string | undefined;
  /** The path of a PEM file with the CAs to trust when connecting to the ACME server. */
  readonly caPath: string | undefined;
  readonly order: OpenOrder | null;
}

export type OrderStep =
  /**
   * The order has been created. The worker asks the CA to validate and issue only after the consumer has handled this
   * step.
   */
  | { readonly type: 'opened'; readonly order: OpenOrder }
  | { readonly type: 'issued'; readonly pair: Pair }
  | { readonly type: 'failed'; readonly problem: string; readonly retryAfterMs: number };

export type RunOrder = (input: OrderInput, signal: AbortSignal) => AsyncIterable<OrderStep>;

/**
 * The script of the worker. The CLI's bundle is preferred, because the tarball has nothing else. Its relative path is
 * the same there and in a checkout.
 */
function workerUrl(): URL {
  const bundled = new URL('../../../cli/dist/bundle/acme-worker.js', import.meta.url);
  return existsSync(bundled) ? bundled : new URL('./acme-worker.js', import.meta.url);
}

/** Runs an order in a thread, because loading the library would delay heartbeats, and it patches `Reflect`. */
export const orderInThread: RunOrder = async function* (input, signal) {
  // Without the process's options and environment, the thread runs no preloaded module and prints no debugging output.
  const worker = new Worker(workerUrl(), { workerData: input, execArgv: [], env: {} }).on('error', () => {});
  try {
    for await (const [step] of on(worker, 'message', { signal, close: ['exit'] })) {
      yield step as OrderStep;
      worker.postMessage('continue', []);
    }
  } finally {
    void worker.terminate();
  }
};
