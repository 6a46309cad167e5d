import { requestBodyBytesMax } from '@kimberlite/base';
import {
  type ClientCommand,
  type CommandInput,
  type DueCall,
  plainCommand,
  type Recording,
  type TimerRun,
  type Transaction,
  validate,
  withRun,
} from '@kimberlite/kernel';
import {
  type Body,
  chainCommand,
  compactItemBytesMax,
  encodeCommand,
  encodeCommands,
  encodeShapedCommand,
  ExpandedBodyWriter,
  guardBytesMax,
  joinCommands,
} from '@kimberlite/wire';
import { type Call, type Ending, notRun } from '../runner/call.ts';
import type { FunctionRunner } from '../runner/runner.ts';

// Encodes the runs of mutations as the bodies that the primary logs.

/** A call to a mutation, and what is known of its run. */
export interface Ran {
  readonly call: Call;
  key?: { readonly id: string; readonly fingerprint: string };
  /**
   * The fingerprint that this call would have from an SDK of release 0.3.0, which sends dates without microseconds.
   * Absent if it equals `key.fingerprint`.
   */
  readonly coarseFingerprint?: string;
  /**
   * The idempotency key as it was derived before protocol version 5, if that differs from `key`. An outcome that is
   * stored under it still prevents a second commit.
   */
  readonly formerKey?: { readonly id: string; readonly fingerprint: string };
  /**
   * Set if the idempotency key must store only a commit, so that a rejected call can run again. The kernel enforces
   * this, because whether a run commits is decided only when the log is applied.
   */
  readonly retryRejected?: true;
  ending: Ending;
  /** The run's reads and writes. Null if its outcome does not depend on any rows. */
  recording: Recording | null;
  /** Set once the run's effects have been encoded into the request body for the log. */
  isLogged?: boolean;
}

/** The most bytes of commands in one logged body. It leaves space for the header of the body or of a system op. */
const bodyBytesMax = requestBodyBytesMax - 64;
/** An upper bound on the bytes of a call that is logged without its run. */
const emptyCallBytes = 768;
/**
 * The most bytes that one call may take in the log. It must fit in a request by itself, together with a timer's name
 * and times.
 */
export const callBytesMax = bodyBytesMax - 1_024;

/**
 * Whether the call's idempotency key is logged with this ending. It is not for a failure of the module, so that the key
 * can be used again once the module is fixed.
 */
export const isRemembered = ({ failure }: Ending): boolean =>
  failure === undefined || failure === 'FunctionRejected' || failure === 'Conflict' || failure === 'NotRun';

const loggedKey = ({ key, ending }: Ran): Ran['key'] => (isRemembered(ending) ? key : undefined);

/**
 * Builds the Transaction that records a run. Empty lists are left out, so that it fits the compact, shaped encoding.
 */
function transactionOf(ran: Ran): CommandInput {
  const { call, ending, recording } = ran;
  const id = loggedKey(ran);
  return {
    type: 'Transaction',
    tenantId: call.tenantId,
    reads: recording?.reads.length ? recording.reads : undefined,
    commands: recording?.parts.length ? recording.commands : undefined,
    result: ending.result,
    failure: ending.failure,
    idempotencyId: id?.id,
    fingerprint: id?.fingerprint,
    retryRejected: ran.retryRejected,
  } as CommandInput;
}

/**
 * Encodes a command, in the shaped form if possible. Otherwise it is validated first to remove undefined members, which
 * MessagePack would write as null.
 */
function encode(command: CommandInput): Uint8Array {
  const shaped = encodeShapedCommand(command);
  if (shaped !== null) return shaped;
  const valid = validate(command);
  return encodeCommand(valid.ok ? valid.value : command);
}

const withoutRun = (ran: Ran, ending: Ending): CommandInput => transactionOf({ ...ran, ending, recording: null });

const body = new ExpandedBodyWriter();
const noCommands = new Uint8Array(joinCommands([]));

/** The most bytes that an item takes, including one for chaining it and one for its tag in an expanded body. */
const itemBytes = (item: Uint8Array): number => compactItemBytesMax(item) + 2;

/**
 * Encodes a call in the first of these forms that fits in `bytesMax`: its resulting row changes, the commands that it
 * issued, or only an outcome without any writes. Returns the bytes used.
 */
function addCall(items: Uint8Array[], ran: Ran, isChained: boolean, bytesMax: number, runner: FunctionRunner): number {
  const { call, ending, retryRejected } = ran;
  let run = ran.recording?.run;
  let fitsAlone = false;
  if (run?.changes != null) {
    const bytes = body.addCall(
      { tenantId: call.tenantId, run, ending, key: loggedKey(ran), retryRejected },
      isChained,
      bytesMax,
    );
    ran.isLogged = bytes <= bytesMax;
    if (ran.isLogged) return bytes;
    fitsAlone = bytes <= callBytesMax;
  }
  let item = encode(transactionOf(ran));
  const isTooLarge = compactItemBytesMax(item) > callBytesMax && !fitsAlone;
  if (isTooLarge || itemBytes(item) + guardBytesMax > bytesMax) {
    run = undefined;
    if (isTooLarge) item = encode(withoutRun(ran, runner.tooLarge(call, callBytesMax)));
    if (!isTooLarge || itemBytes(item) > bytesMax) item = encode(withoutRun(ran, notRun));
  }
  ran.isLogged = run !== undefined;
  body.addOther(run);
  items.push(isChained ? chainCommand(item) : item);
  return itemBytes(item) + (run === undefined ? 0 : guardBytesMax);
}

/**
 * The body to log for a request whose calls cannot run, with their tokens removed. Each call becomes a placeholder that
 * does not run, and so do the other commands if the body would be too large. Null if there are no tokens, so that the
 * request can be logged unchanged.
 */
function withoutTokens(commands: readonly ClientCommand[], chained: Body<ClientCommand>['chained']): Uint8Array | null {
  const call = commands.find((command) => command.type === 'Invoke' && command.token !== undefined);
  if (call?.type !== 'Invoke') return null;
  const skipped = encodeCommand({ type: 'Invoke', tenantId: call.tenantId, name: call.name, input: '' });
  const items = commands.map((each) => (each.type === 'Invoke' ? skipped : encode(plainCommand(each) as CommandInput)));
  const fits = items.reduce((bytes, item) => bytes + itemBytes(item), 0) <= bodyBytesMax;
  return joinCommands(
    items.map((item) => (fits ? item : skipped)).map((item, i) => (chained?.[i] === true ? chainCommand(item) : item)),
  );
}

/** The request with a transaction for each call. Null if its other commands leave no space for that. */
export function encodeRequest(
  { commands, chained }: Body<ClientCommand>,
  runs: readonly (Ran | undefined)[],
  runner: FunctionRunner,
): Uint8Array | null {
  const others = commands.map((command, i) =>
    runs[i] === undefined ? encode(plainCommand(command) as CommandInput) : null,
  );
  let freeBytes = others.reduce(
    (free, item) => free - (item === null ? emptyCallBytes : itemBytes(item)),
    bodyBytesMax,
  );
  if (freeBytes < 0) return withoutTokens(commands, chained);
  const items: Uint8Array[] = [];
  body.begin();
  for (let i = 0; i < others.length; i++) {
    const other = others[i] ?? null;
    const isChained = chained?.[i] === true;
    if (other === null) {
      freeBytes += emptyCallBytes;
      freeBytes -= addCall(items, runs[i] as Ran, isChained, freeBytes, runner);
    } else {
      body.addOther();
      items.push(isChained ? chainCommand(other) : other);
    }
  }
  return body.finish(items.length === 0 ? noCommands : joinCommands(items));
}

/** What the kernel, which has no calendar, needs to know of a timer's cron schedule. */
export type CronProgress = Pick<TimerRun, 'nextAt' | 'missed'>;

/** The run of a timer's mutation. */
export class RanTimer implements Ran {
  readonly call: Call;
  ending = notRun;
  recording: Recording | null = null;
  /**
   * Whether the timer is retried if this run fails. Every run carries the flag, because a run can still fail when it is
   * applied.
   */
  retriesFailure = false;
  private readonly due: DueCall;
  private readonly progress: CronProgress;

  constructor(call: Call, due: DueCall, progress: CronProgress) {
    this.call = call;
    this.due = due;
    this.progress = progress;
  }

  /** The run as it is logged. Its `result` is empty, because a timer keeps only the code of a failure. */
  logged(): TimerRun {
    const { tenantId, timer, scheduledAt, dueAt } = this.due;
    const { reads = [], commands = [], run } = this.recording ?? {};
    const { failure, isTerminated } = this.ending;
    const transaction: Transaction = {
      type: 'Transaction',
      tenantId,
      if: [],
      reads,
      commands,
      result: '',
      ...(failure && { failure }),
    };
    return withRun(
      {
        timer,
        scheduledAt,
        dueAt,
        transaction,
        ...this.progress,
        ...(isTerminated && { isTerminated }),
        ...(this.retriesFailure && { retriesFailure: true as const }),
      },
      run,
    );
  }
}

/** A TimerFired with as many of the runs as fit. The other timers stay due. */
export function encodeTimerRuns(
  timers: readonly RanTimer[],
  runner: FunctionRunner,
  isGrowthStopped = false,
): Uint8Array {
  const bytesOf = (ran: RanTimer): number => encodeCommands([{ type: 'TimerFired', runs: [ran.logged()] }]).length;
  const runs: TimerRun[] = [];
  let freeBytes = bodyBytesMax;
  for (const ran of timers) {
    let bytes = bytesOf(ran);
    if (bytes > callBytesMax) {
      Object.assign(ran, { ending: runner.tooLarge(ran.call, callBytesMax), recording: null });
      bytes = bytesOf(ran);
    }
    freeBytes -= bytes;
    if (freeBytes < 0) break;
    runs.push(ran.logged());
  }
  return encodeCommands([{ type: 'TimerFired', runs, ...(isGrowthStopped && { isGrowthStopped }) }]);
}
