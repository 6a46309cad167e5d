import { assert, features, nestingMax, replyBytesMax, requestBodyBytesMax } from '@kimberlite/base';

// Bounds that can change an outcome are constants of the protocol version (see base's limits.ts).

export * from './name-limits.ts';

/** Tenants in the cluster; bounds what `$tenants` builds for one answer. */
export const tenantsMax = 10_000;
/**
 * Maximum bytes of the journal that records a tenant's changes during a move: about three million changes. It does not
 * count against the budget. The same limit applies to the fragments of a large item that arrives in several parts.
 */
export const moveTableBytesMax = 268_435_456;
/** Tables of one tenant; bounds DeleteTenant and `$tables`. */
export const tablesPerTenantMax = 1_024;
/** Columns of one table. */
export const columnsMax = 128;
/** Maximum columns of a table including dropped ones, which keep their slots. */
export const columnPlacesMax = 256;
/** Maximum bytes of a schema after AlterTable, including defaults. A schema is one record of an encoded state. */
export const schemaBytesMax = requestBodyBytesMax;
/** Indexes of one table; each is updated by every write. */
export const indexesPerTableMax = 16;
/** References of one table, and checks of one table; each is tested by every write. */
export const constraintsPerTableMax = 32;
/** Allowed values of one column, and the characters of each. */
export const allowedValuesMax = 1_024;
export const allowedValueLengthMax = 256;
/** Other rows that the deletion of one row may delete or change. Bounds how long it blocks the event loop. */
export const cascadeRowsMax = 10_000;
/** The wait before an expired row is tried again, if its references kept it from being deleted: a minute. */
export const blockedExpiryDelayUs = 60_000_000;
/**
 * An AlterTable works through a table in slices of rows. A slice may test or copy this many bytes for each row that it
 * is allowed, so larger rows end it sooner.
 */
export const alterationBytesPerRow = 1_024;
/** Rows indexed by one CreateIndex or ContinueWork. Takes a few milliseconds, and completes small tables at once. */
export const workRowsMax = 1_024;
/** Maximum rows that one op's new indexes and projections process immediately. More would stall every replica. */
export const workRowsPerOp = 16_384;
/**
 * Every other command, including each one in a transaction, advances background builds by this many rows. A batch of
 * 512 commands then stays within milliseconds.
 */
export const workRowsPerCommand = 4;
/**
 * An index is built by sorting its entries in runs of `runBytes`, and then merging the runs. One run fits the smallest
 * cache, and so does a page of each run in a merge. Merging `mergedPerRow` entries, or `mergedBytesPerRow` bytes of
 * them, counts as one row of a slice.
 */
export const indexRuns = { runBytes: 4_194_304, countMax: 256, mergedPerRow: 4, mergedBytesPerRow: 1_024 } as const;
/** UTF-8 bytes of a word that a text index distinguishes. */
export const wordBytesMax = 128;
/** Characters of a search's text. */
export const searchLengthMax = 4_096;
/**
 * Limits for building a text index. Each `workPerRow` units of indexing work (see `bulkWorkMax`) count as one row, and
 * an op stops building in the background after `opRowsMax` such rows.
 */
export const textBuild = { workPerRow: 8, opRowsMax: 1_024 } as const;
/**
 * Work after which a command, or an op, writes no further row of a table with a text index. It is enough to index a
 * full request.
 */
export const textWorkMax = 1_600_000;
/** Projections of one table; each is updated by every write. */
export const projectionsPerTableMax = 16;
/** Aggregates of one projection or query. */
export const aggregatesMax = 32;
/** Columns of a primary key or an index. */
export const keyColumnsMax = 8;
/** Bytes of one encoded key; keys are copied into every index. */
export const keyBytesMax = 1_024;
/** Bytes of one row as it is encoded. */
export const rowBytesMax = 262_144;
/** Conditions in one `where`. Without the feature `relations`, each value of an `in` counts as one. */
export const conditionsMax = 256;
/** With the feature `relations`: the most values in one `in`, and the most conditions that they count as. */
export const inValuesMax = 10_000;
export const inConditionsMax = 64;
/** References that one path follows, and that the paths outside a query's `where` follow in total. */
export const pathReferencesMax = 8;
export const joinsMax = 32;
/** Maximum preconditions, and maximum commands, in a transaction. Its results are stored as one outcome. */
export const transactionPartsMax = 256;
/** Maximum reads that one transaction carries. As many reads by key fill about a quarter of a request. */
export const transactionReadsMax = 4_096;
/**
 * Bytes of a mutation's logged changes after which its commands are logged instead. With one more row they fit a
 * request.
 */
export const runChangeBytesMax = 524_288;
/**
 * A mutation checks the rows that it touches against their stored hashes, up to this many bytes for each read or write.
 * Beyond that, it is logged as commands instead of changes, because having every replica repeat the search is cheaper
 * than hashing its rows.
 */
export const checkedBytesMax = { read: 524_288, write: 8_388_608 } as const;
/** Rows in an answer when the query names no limit. */
export const queryLimitDefault = 1_000;
/** Maximum rows in one page. */
export const queryLimitMax = 10_000;
/** Levels of `with` in one query, and its relations at all levels. */
export const withDepthMax = 8;
export const withRelationsMax = 32;
/** Computed columns of one level of a query, and the operators and operands in all its expressions. */
export const computedColumnsMax = columnsMax;
export const expressionTermsMax = 1_024;
/** Work on the expressions of one row, which cannot pause. It allows reading 2 MiB of text. */
export const computedRowWorkMax = 131_072;
/** The range of ISO 8601 offsets that time libraries accept: 18 hours. */
export const offsetMinutesMax = 1_080;
/** Changes of a time zone's offset. No zone has half as many in two centuries. */
export const offsetChangesMax = 1_024;
/** Maximum rows that a query examines. Bounds how long it blocks the event loop. */
export const rowsExaminedMax = 50_000;
/** Characters and bytes of text that one query may compare or sort by: rows are up to 256 KiB each. */
export const charactersExaminedMax = 8_388_608;
/** Maximum bytes of rows in one page: half a reply, which leaves space for metadata. */
export const queryReplyBytesMax = 1_048_576;
/** Maximum rows of one InsertMany, UpdateWhere or DeleteWhere. */
export const bulkRowsMax = queryLimitMax;
/** Maximum bytes of the old and new rows of one InsertMany, UpdateWhere or DeleteWhere. The last row may exceed it. */
export const bulkBytesMax = 16_777_216;
/**
 * Work after which an op, or a transaction, starts no further InsertMany, UpdateWhere or DeleteWhere. The unit is the
 * time to examine one row. Bounds how long an op blocks the event loop.
 */
export const bulkWorkMax = 200_000;
/**
 * Work counted for a command, for a row that is examined and sorted, for a written row, for each of its
 * indexes and projections, for each reference to it, and for each of its bytes.
 */
export const bulkWork = {
  command: 128,
  sorted: 2,
  row: 8,
  derived: 2,
  reference: 4,
  byte: 1 / 128,
  decodedByte: 1 / 16,
} as const;
/** Maximum bytes of the rows that one command, or one request, returns: half a reply. */
export const returnedBytesMax = queryReplyBytesMax;
/** The bytes that all requests of one op may return together. It bounds the replies that one op encodes and stores. */
export const opReturnedBytesMax = 4_194_304;
/** Maximum rows expired by one command before protocol version 3. Bounds how long it blocks the event loop. */
export const expiredRowsMax = 512;
/** UTF-8 bytes of the name of a topic, an inbox or a timer. */
export const labelBytesMax = 256;
/** Maximum bytes of a message as JSON: as much as a row. */
export const messageBytesMax = 262_144;
/** Maximum bytes of a scheduled transaction in packed form. It fits a row together with the timer's other columns. */
export const scheduledBytesMax = 256_000;
/** The shortest interval of a repeating timer, in milliseconds. Each run takes a commit. */
export const everyMsMin = 10;
/** Work (see `bulkWorkMax`) counted for a timer, for each part of its transaction, and for each stored byte. */
export const timerWork = { timer: 96, part: 32, byte: 1 / 16 } as const;
/**
 * Work, and bytes of changes, after which an op starts no further timer. They bound how long it blocks the event loop.
 */
export const timersWorkMax = 20_000;
export const timersChangeBytesMax = 2_097_152;
/**
 * The most former definitions of its columns, references and checks that a table remembers, at about 23 bytes each. It
 * is enough for an application to roll back a few releases.
 */
export const replacedSettingsMax = 1_024;
/**
 * From protocol version 3, the work that searches do beyond examining rows is counted as a surcharge. Once it exceeds
 * `opMax`, an op starts no further multi-row command. `foundRow` is deducted for each matching row, because that row is
 * counted when it is written.
 */
export const searchSurcharge = { opMax: 750_000, foundRow: 32 } as const;
/**
 * Tenants take turns at running their due timers and expiries. This is the work (see `bulkWorkMax`) counted for each
 * turn, and for each expiry in addition to deleting its row.
 */
export const dueWork = { turn: 64, expiry: 32 } as const;
/** Maximum tenants that get a turn in one op. Each has an equal share of `timersWorkMax`. */
export const turnsPerOpMax = 128;
/**
 * The most work in one tenant's turn while other tenants also have timers or expiries. It is lower than
 * `timersWorkMax`, because their work may have to wait for a few ops of this tenant's backlog.
 */
export const crowdedTurnWorkMax = 5_000;
/**
 * After a turn that reached its limit, a tenant's due work pauses for one microsecond per this much work, counted from
 * the start of the turn. `crowded` gives a longer pause. It applies to timers that exceeded the op's limit while other
 * tenants have timers or expiries too, so that those tenants get most of the time.
 */
export const workPerRestUs = { usual: 5, crowded: 1 } as const;
/** The longest pause after a tenant's turn, in microseconds. */
export const restUsMax = 400_000;
/**
 * While one table has a backlog of due work, a tenant's turn may spend this much work on its other overdue tables: in
 * total, and per table.
 */
export const overtakingWork = { turn: 4_096, table: 512 } as const;
/** Overdue timers leave this `share` of a tenant's rate quota to clients, during the first `forUs` of each second. */
export const clientRateReserve = { share: 0.25, forUs: 750_000 } as const;
/** How long `$timers` keeps a finished timer, in milliseconds: an hour after a success, a week after a failure. */
export const doneTimerKeptMs = 3_600_000;
export const failedTimerKeptMs = 604_800_000;
/**
 * The longest wait before a timer is tried again after a conflict, a full disk or, in version 2, its rate quota: a
 * minute.
 */
export const timerBackoffUsMax = 60_000_000;
/** Retries of a timer whose mutation is missing or was terminated. */
export const timerRetries = {
  /** From the first failed try to the last: a day, so that an operator can react to the warning. */
  forUs: 86_400_000_000,
  /**
   * The wait is half the time since the first failed try, within these bounds. A terminated run is costly, so it waits
   * longer.
   */
  backoffUsMin: 200_000,
  backoffUsMax: { missing: 5_000_000, terminated: 30_000_000 },
  /**
   * A tenant with a timer that awaits a retry always has work due within this time, even after conflicts
   * (`timerBackoffUsMax`) and pauses. A search for such timers can therefore skip all other tenants.
   */
  dueWithinUs: 65_000_000,
} as const;
/** Maximum time to live, in milliseconds: 100 years. */
export const ttlMsMax = 3_155_760_000_000;
/**
 * The number of idempotent outcomes remembered per tenant under protocol version 1, and for the cluster's own commands.
 * In later versions, a full budget does not shrink a tenant's window below this many.
 */
export const idempotencyWindowMin = 16_384;
/** The fixed window of protocol version 1. */
export const idempotencyWindowMax = idempotencyWindowMin;
/** Outcomes remembered per tenant from protocol version 2, unless its `idempotencyWindow` says otherwise. */
export const idempotencyWindowDefault = 1_000_000;
/** Maximum ids evicted in one op to free budget. Bounds how long that blocks the event loop. */
export const reclaimedIdsPerOp = 16_384;
/**
 * When the budget is exceeded, at least this many bytes of history or idempotency keys are freed at once. That keeps
 * the search for the tenant that holds the most from running often.
 */
export const reclaimSliceBytes = 65_536;
/** Age, by op timestamps, past which an outcome is forgotten: a day. */
export const idempotencyAgeMaxUs = 86_400_000_000;
/** Maximum expired outcomes evicted per command. More than one, so that an old window shrinks. */
export const idempotencyEvictionsPerCommand = 4;
/** UTF-8 bytes of a revoked token id or subject. */
export const revokedNameBytesMax = 256;
/** Revoked token ids and subjects. Bounds their memory, which is outside the budget. */
export const revocationsMax = 100_000;
/** Up to this many revocations, none is pruned, however far log time is ahead of the wall clock. */
export const revocationsKept = 10_000;
/** Log time for which a revocation outlasts its expiry: a week. */
export const revocationGraceUs = 604_800_000_000;
/** Sessions that one SignOut revokes. */
export const signOutSessionsMax = 1_000;
/** Maximum revocations pruned by one RevokeTokens. More than one, so that the list shrinks. */
export const revocationsPrunedPerCommand = 4;
/** Free budget, in bytes, required to store an idempotent outcome. Exceeds the size of one without returned rows. */
export const outcomeReserveBytes = 8_192;
/** The state budget in bytes until SetBudget changes it. */
export const budgetBytesDefault = 1_073_741_824;
/**
 * Under protocol versions 2 and 3, a larger budget acts as this one: 20 GiB. A checkpoint file holds 32 GiB, and small
 * rows and changes encode to about 1.5 times what they count for.
 */
export const budgetBytesMax = 21_474_836_480;
/** The largest budget once the feature `segments` is in force: 1 TiB. */
export const segmentedBudgetBytesMax = 1_099_511_627_776;
/** The fraction of a budget or quota at which an alert is raised. */
export const quotaMarkShare = 0.9;
/** Minimum seconds between two rate-quota alerts for a tenant. */
export const rateAlertSeconds = 60;
/** @deprecated Use `rateAlertSeconds`. */
export const rateTellSeconds = rateAlertSeconds;
/**
 * Bytes counted for a row beyond its encoding, and for an index entry beyond its key, by protocol version. Version 2
 * counts a record's slot, lengths and hash, and its share of the page.
 */
export const overheads = { 1: { rowBytes: 96, entryBytes: 48 }, 2: { rowBytes: 40, entryBytes: 24 } } as const;
/** The overheads of protocol version 1. */
export const { rowBytes: rowOverheadBytes, entryBytes: indexEntryOverheadBytes } = overheads[1];
/** The protocol version whose rules count a state's bytes and limit its history and idempotency windows. */
export type Accounting = keyof typeof overheads;
/** Bytes counted for an outcome of protocol version 2 beyond its value and id: two records and their slots. */
export const outcomeOverheadBytes = 80;
/** Bytes counted for each distinct value of a projection's `min` or `max`, beyond its key. */
export const distinctValueOverheadBytes = 48;
/** Bytes counted for a projection group beyond its key. `valuesOverheadBytes` is added per aggregate. */
export const groupOverheadBytes = 256;
export const valuesOverheadBytes = 160;
/** Bytes counted for a tenant, table, index or version 1 outcome beyond its encoding. */
export const entityOverheadBytes = 512;
/** Target bytes per chunk of encoded state; the last record may exceed it. Bounds the work per event-loop iteration. */
export const chunkBytes = 32_768;
/** Maximum tables visited per chunk. Bounds the work when many tables are empty. */
export const tablesPerChunkMax = 4_096;
/**
 * To encode a state that has been written to since, those writes must first be undone. Each slice of encoding undoes as
 * many writes as were made since the last slice, plus this many, which takes about a millisecond.
 */
export const catchUpRecordsMin = 1_024;
/** Entries, and bytes, that the memory audit checks per slice: about half a millisecond. */
export const auditSliceEntries = 512;
export const auditSliceBytes = 65_536;
/** Bytes that one byte of a request may become in packed form: a small int grows from one byte to nine. */
const packedGrowthMax = 9;
/** Maximum bytes of one record of an encoded state. Bounds the decoder's buffer. */
export const recordBytesMax = 16_777_216;

/** Bytes that protocol version 1 counts for a change, beyond those of its rows. */
export const changeOverheadBytes = 192;
/** Bytes that protocol version 2 counts for a chunk of changes, beyond its content. */
export const chunkOverheadBytes = 768;
/** Maximum chunks trimmed at once from protocol version 2: over a GiB of history, in tens of milliseconds. */
export const trimmedChunksMax = 32_768;
/**
 * Once an op has stored this many bytes of changes, it copies the pages that it changes instead of keeping every
 * replaced row in memory. A full op of inserts stays far below it.
 */
export const opChangeBytesMax = 16_777_216;
/** Bytes per change-log chunk, the unit of trimming, as protocol version 1 counts them. */
export const changeChunkBytes = 65_536;
/** Bytes of changes that are kept for a tenant until SetRetention says otherwise. */
export const changeBytesPerTenantDefault = 16_777_216;
/**
 * What the default retention keeps beyond `changeBytesPerTenantDefault`. All recent changes stay, so that readers
 * outlast a burst or a failover. Older ones stay up to a multiple of the tenant's data, so that a scan or a watch
 * outlasts a rewrite of every row, which stores each row twice. Both are bounded, because a flat checkpoint writes all
 * history.
 *
 * For example, a tenant with 100 MiB of data keeps all changes of the last 10 seconds, and up to 416 MiB of those of
 * the last hour, as far as the free budget allows.
 */
export const elasticHistory = {
  version: features['elastic-history'],
  recentUs: 10_000_000,
  rewriteUs: 3_600_000_000,
  bytesPerDataByte: 4,
  /**
   * A change log with the default retention holds at most `fullBudgetBytes` plus this share of the budget that rows and
   * keys leave free. It does not get all of it, because its blocks lie between pages in memory: trimming it frees
   * fragments, of which new pages can use only a part.
   */
  freeBudgetShare: 0.5,
  fullBudgetBytes: 25_165_824,
} as const;
/** Bytes of changes across all tenants, that do not count against the budget. */
export const changeBytesMax = 67_108_864;
/** Maximum changes, and row bytes, examined for one watch batch: well under a millisecond. */
export const changesExaminedMax = 1_024;
export const changesReadBytesMax = 262_144;
/** Maximum retention in seconds: 100 years, which is still exact in microseconds. */
export const retainSecondsMax = 3_155_760_000;

/** Maximum nesting depth of a command, including its own levels. */
export const commandDepthMax = nestingMax + 8;

// These assertions are marked as pure, so that a browser bundle leaves them out. Every test that loads the kernel runs
// them.
/* @__PURE__ */ assert(queryReplyBytesMax + rowBytesMax <= replyBytesMax, 'the largest answer fits into a reply');
/* @__PURE__ */ assert(rowBytesMax * 2 <= requestBodyBytesMax, 'the largest row fits into a request, also as JSON');
/* @__PURE__ */ assert(
  requestBodyBytesMax * (packedGrowthMax + 1) <= recordBytesMax,
  'what one request adds to state fits into a record',
);
/* @__PURE__ */ assert(queryLimitMax <= rowsExaminedMax, 'the largest page is within the scan limit');

/** Records in `$moves`, each of a few hundred bytes. A tenant has at most one. */
export const movesMax = 100_000;
/**
 * The most endpoints that a move records, and their total characters. Both are small, because every outcome in a reply
 * may repeat the endpoints.
 */
export const moveEndpointsMax = 16;
export const moveEndpointsLengthMax = 1_024;
/**
 * The longest that a move may block (fence) a tenant's writes at a time. If the process that runs the move dies, writes
 * resume within this time.
 */
export const fenceMsMax = 5_000;

/**
 * Maximum bytes of data in one row of `$releases`. With the next limit, it bounds the pages that a StoreRelease reads.
 */
export const releaseRowBytesMax = 65_536;
/** The rows that one StoreRelease puts, and those that it removes. */
export const releaseRowsPerCommand = 64;
/**
 * Maximum bytes of the whole `$releases` table. It is outside the budget, so that a full cluster can be given the code
 * that frees space.
 */
export const releasesBytesMax = 2_147_483_648;
