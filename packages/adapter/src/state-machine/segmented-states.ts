import { type ClientId, protocolVersion } from '@kimberlite/base';
import {
  type KernelState,
  mergedRunBytes,
  clusterTableBytes,
  openState,
  PageCache,
  type ParsedCommand,
  prefetchSteps,
  readAhead,
  rewritten,
  StateStore,
  verifyState,
} from '@kimberlite/kernel';
import type { SegmentedStates, SegmentOptions } from '@kimberlite/vsr';
import type { UsageMeter } from '../usage/usage-meter.ts';
import type { AdmittedCommands } from './admitted-commands.ts';
import { readLogged } from './read-logged.ts';
import { tenantOf } from './request-load.ts';

/**
 * How many requests are read ahead after a cache miss. Reading ahead decodes a request once more, which is wasted while
 * all data is cached.
 */
const requestsPerMiss = 16;

/** Stored bytes for each byte that the state counts. Its counts leave out the branch segments. */
const storedPerCountedByte = 1.125;

/** An arbitrary client id. It must not be the system's, whose commands name no rows. */
const client = '1'.repeat(32) as ClientId;

type States = Required<Omit<SegmentedStates<KernelState>, 'searchAhead'>>;

export function segmentedStates(
  options: SegmentOptions,
  dryRun: States['dryRun'],
  admitted: AdmittedCommands,
  meter?: UsageMeter,
): States {
  const cache = new PageCache(options);
  const store = new StateStore(cache);
  let seenMisses = 0;
  let requestsLeft = requestsPerMiss;
  return {
    store: (state, isCompared) => store.store(state, isCompared),
    open: (root) => openState(root, cache),
    verify: verifyState,
    readAhead: (state, body) => {
      if (cache.misses !== seenMisses) requestsLeft = requestsPerMiss;
      seenMisses = cache.misses;
      if (requestsLeft === 0 || options.source.readAhead === undefined) return;
      requestsLeft -= 1;
      const logged = readLogged({ body, client }, protocolVersion, undefined);
      for (const command of logged.ok ? logged.value.commands : []) if (command.ok) readAhead(state, command.value);
    },
    prefetch: (request, op) => ({
      kind: 'lookup',
      run: (state) => {
        const logged = readLogged(request, op.version, admitted.cached(request.checksum));
        const commands = (logged.ok ? logged.value.commands : []).flatMap((each) => (each.ok ? [each.value] : []));
        const steps = prefetchSteps(state, commands, op);
        return meter?.prefetching(tenantOf(commands[0] as ParsedCommand | undefined), steps) ?? steps;
      },
    }),
    deferSearches: (isOn) => {
      cache.defersSearches = isOn;
    },
    dryRun,
    rewrittenBytes: () => rewritten.bytes,
    // Sum the parts here, because the budget in use leaves out some of the history.
    storedBytes: (state) =>
      Math.ceil(
        (state.usedBytes +
          state.changeBytes +
          state.spareOutcomeBytes +
          clusterTableBytes(state) +
          mergedRunBytes(state)) *
          storedPerCountedByte,
      ),
    trim: () => cache.trim(),
    status: () => cache.status(),
  };
}
