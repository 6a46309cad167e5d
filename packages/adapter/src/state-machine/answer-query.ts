import { err, ok, replyBytesMax, type Result, SegmentUnavailable } from '@kimberlite/base';
import {
  answerTypes,
  foldingOf,
  type HeldTimers,
  type KernelError,
  type KernelState,
  type Query,
  QueryRun,
  type QueryState,
  queryTooSlow,
  validateQuery,
} from '@kimberlite/kernel';
import type { Present, RunningQuery } from '@kimberlite/vsr';
import {
  decodeQuery,
  encodeQueryAnswer,
  isCompact,
  packAnswer,
  readBinaryQuery,
  tooLarge,
} from '@kimberlite/wire/internal';
import { relatedQueryDenial } from '../access/related-tables.ts';
import type { UsageMeter } from '../usage/usage-meter.ts';
import { Work } from '../usage/work.ts';
import { answerGet } from './answer-get.ts';

// Reads outside the log. The replica measures their work in entries, each worth about a lookup by key.

/**
 * Conversions to entries, the unit in which the replica measures queries: this many of the kernel's units of work, or
 * this many bytes of a query to decode, count as one entry.
 */
const workPerEntry = 8;
const bytesPerEntry = 100;
/** A read of an earlier state must look through the commands applied since. This many commands count as one entry. */
const laterCommandsPerEntry = 64;
/**
 * The most later commands that a read is charged for. A cap is needed because their number is taken from the difference
 * in positions, and positions jump ahead after a restore.
 */
const laterCommandsMax = 65_536;
/** Entries that a read by primary key counts for: the query and its row. */
const getEntries = 2;
/** Entries that planning a query counts for. */
const planEntries = 20;

class TableQuery implements RunningQuery {
  readonly group: number;
  private readonly state: QueryState;
  private readonly asked: Query;
  private readonly latestUs: number | undefined;
  private readonly examined: Present<KernelState>['examined'] | undefined;
  private readonly held: HeldTimers | undefined;
  private readonly meter: UsageMeter | undefined;
  private readonly work: Work;
  private run: QueryRun;

  constructor(
    state: QueryState,
    asked: Query,
    present: Present<KernelState> | undefined,
    held: HeldTimers | undefined,
    meter: UsageMeter | undefined,
  ) {
    const isOfSessions = asked.table === '$sessions' && present !== undefined;
    this.group = asked.tenantId;
    this.state = isOfSessions ? { ...present.state, sessions: present.sessions() } : state;
    this.asked = asked;
    this.held = held;
    this.meter = meter;
    this.work = new Work('query', asked.tenantId, present?.caller);
    this.latestUs = asked.at !== undefined && 'timestamp' in asked.at ? present?.latestUs() : undefined;
    this.examined = present?.examined;
    this.run = new QueryRun(this.state, asked, this.latestUs);
  }

  get memoryBytes(): number {
    return this.run.memoryBytes;
  }

  advance(): Uint8Array | null {
    const { meter, work } = this;
    if (meter === undefined) return this.answer();
    const body = meter.during(work, () => this.answer());
    if (body !== null) meter.end(work, work.error);
    return body;
  }

  cancelled(): void {
    this.meter?.end(this.work, 'Aborted');
  }

  private answer(): Uint8Array | null {
    const { work } = this.run;
    const answered = this.runSlice();
    this.examined?.(planEntries + Math.floor((this.run.work - work) / workPerEntry));
    if (answered === undefined) return null;
    if (!answered.ok) return this.failed(answered.error);
    const { types, related } = answerTypes(this.state, this.asked);
    const bytes = packAnswer(answered.value, types, related);
    if (bytes.length <= replyBytesMax) return new Uint8Array(bytes);
    const limit = answered.value.rows.length >> 1;
    if (limit === 0) return this.failed(tooLarge(bytes.length));
    // The answer is too large, so run again with half the rows. JSON can encode to more bytes than the kernel counts.
    this.run = new QueryRun(this.state, { ...this.asked, limit }, this.latestUs);
    return null;
  }

  private failed(error: KernelError): Uint8Array {
    this.work.error = error.code;
    return encodeQueryAnswer(err(error));
  }

  private runSlice(): ReturnType<QueryRun['advance']> {
    try {
      return this.run.advance();
    } catch (error) {
      if (error instanceof SegmentUnavailable && error.reason === 'lost') this.held?.abandon(this.state);
      throw error;
    }
  }

  timedOut(limitMs: number): Uint8Array {
    this.meter?.end(this.work, 'QueryTooExpensive');
    return encodeQueryAnswer(err(queryTooSlow({ tenantId: this.asked.tenantId, name: this.asked.table }, limitMs)));
  }
}

function validQuery(body: Uint8Array): Result<Query, KernelError> {
  const decoded = decodeQuery(body);
  if (decoded.ok) return validateQuery(decoded.value);
  const message = `The query cannot be read: ${decoded.error.message}.`;
  return err({ code: 'InvalidCommand', message, retryable: false, path: '' });
}

/** Answers a read by primary key or an invalid query at once, and prepares any other. */
export function startQuery(
  state: KernelState,
  body: Uint8Array,
  present?: Present<KernelState>,
  held?: HeldTimers,
  meter?: UsageMeter,
): Uint8Array | RunningQuery {
  const laterCommands = present === undefined ? 0 : Math.min(present.state.position - state.position, laterCommandsMax);
  present?.examined(Math.floor(body.length / bytesPerEntry + laterCommands / laterCommandsPerEntry));
  const read = isCompact(body) ? readBinaryQuery(body) : null;
  const isGet = read !== null && 'key' in read;
  if (isGet) meter?.beginGet();
  const direct = isGet ? answerGet(state, read) : null;
  if (isGet && direct !== null) {
    meter?.endGet(read, present?.caller);
    present?.examined(getEntries);
    return direct;
  }
  const valid = read === null || isGet ? validQuery(body) : ok(read);
  if (!valid.ok) return encodeQueryAnswer(valid);
  // Check access to related tables again, because the schema may have gained a reference since admission.
  const message = present?.caller === undefined ? null : relatedQueryDenial(present.caller, valid.value, state);
  if (message === null) {
    const source = held?.stateFor(state, valid.value, present?.caller?.tenantId ?? 'all') ?? state;
    // Fold case by the rules of the version in force. A transaction's reads are repeated under those rules when it
    // commits, and must find the same rows.
    const folding = foldingOf(present?.version);
    const folded = folding === 'full' ? source : { folding, ...source };
    const searchVersion = valid.value.search && present?.version;
    // Show `$timers` as the version in force has it. While a cluster is held at an earlier version, an export must
    // contain only what that version's release can import.
    const timersVersion = valid.value.table === '$timers' ? present?.version : undefined;
    const shown = timersVersion === undefined ? folded : { timersVersion, ...folded };
    return new TableQuery(
      searchVersion === undefined ? shown : { searchVersion, ...shown },
      valid.value,
      present,
      held,
      meter,
    );
  }
  const { tenantId } = valid.value;
  return encodeQueryAnswer(err<KernelError>({ code: 'PermissionDenied', message, retryable: false, tenantId }));
}

/** Answers a query without pausing. */
export function answerQuery(state: KernelState, body: Uint8Array, present?: Present<KernelState>): Uint8Array {
  const started = startQuery(state, body, present);
  if (started instanceof Uint8Array) return started;
  for (;;) {
    const answer = started.advance();
    if (answer !== null) return answer;
  }
}
