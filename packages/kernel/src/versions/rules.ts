import { type Feature, features, protocolVersion } from '@kimberlite/base';
import { budgetBytesMax, segmentedBudgetBytesMax } from '@kimberlite/language';

function rulesOf(version: number) {
  const since = (feature: Feature): boolean => version >= features[feature];
  return Object.freeze({
    // Protocol 2
    storesRejectionsByKind: since('stable-replies'),
    refusesLostPositions: since('fresh-positions'),
    erasesOutcomes: since('erasure'),
    hasRichQueries: since('rich-queries'),
    showsHistoryCoverage: since('tenant-limits'),
    // Protocol 3
    hasFairShares: since('fair-shares'),
    marksCommandHashes: since('claimed-keys'),
    hasElasticHistory: since('elastic-history'),
    recordsTrimmedChannels: since('trimmed-channels'),
    acceptsCursorPositions: since('functions'),
    showsConstraints: since('constraints'),
    updateMayRepeatKey: since('constraints'),
    hasLongLists: since('relations'),
    // Protocol 4
    logsMutationChanges: since('logged-runs'),
    retriesTimers: since('timer-retries'),
    countsMissedDueTimes: since('cron-missed'),
    shortensCrowdedTurns: since('short-turns'),
    hasActions: since('actions'),
    remembersDefinitions: since('definitions'),
    showsFrozenTenants: since('tenant-moves'),
    showsTextIndexes: since('text-search'),
    mayStopTimerGrowth: since('segments'),
    budgetBytesMax: since('segments') ? segmentedBudgetBytesMax : budgetBytesMax,
    // Protocol 5
    revokesPerTenant: since('tenant-revocations'),
    hasSignOuts: since('sign-outs'),
    acceptsLooseTimestamps: since('loose-timestamps'),
    hasBackoffJitter: since('backoff-jitter'),
    buildsInTurns: since('build-turns'),
    buildsInRuns: since('index-runs'),
    hasWiderSearch: since('wider-search'),
    keepsIssuedIds: since('issued-ids'),
    hasKeyShares: since('key-shares'),
    // Protocol 6
    keepsFailedTimers: since('failed-timers'),
    postponesDueWork: since('postponed-due-work'),
    reportsFullHeap: since('full-heap-calls'),
    signsOutWhenFull: since('full-sign-outs'),
    hasStableRunIds: since('stable-run-ids'),
    // Protocol 7
    keepsWholeWindow: since('whole-windows'),
    declinesRejectedTimers: since('declined-timers'),
    ordersDerivedStarts: since('ordered-starts'),
  });
}

/** How the kernel behaves under one protocol version. `features` describes each change, and gives its version. */
export type Rules = ReturnType<typeof rulesOf>;

const byVersion: Rules[] = [];

/**
 * The rules of a protocol version. The default is the newest, which applies to reads outside the log. Code that applies
 * a command uses `draft.rules` instead.
 */
export const rulesIn = (version: number = protocolVersion): Rules => (byVersion[version] ??= rulesOf(version));
