import { setTimeout as sleep } from 'node:timers/promises';
import { unreachable } from '@kimberlite/base';
import { formatSize } from '@kimberlite/base/internal';
import type {
  KernelError,
  MoveAnswer,
  MoveOutcome,
  Mover,
  MoveRequest,
  MoveSide,
  MoveStage,
  MoveStatus,
  MoveTenant,
  PartRead,
} from '@kimberlite/kernel';
import { fail, isAccessCode, type Reporter, reportOf } from '@kimberlite/tooling';
import { type Client, moveRecord } from './move-cluster.ts';
import type { TenantParts } from './tenant-parts.ts';
import type { Throttle } from './throttle.ts';

/**
 * The timeout of one call to a cluster, which covers a failover. After it, the mover repeats the step or reads the
 * records again.
 */
const callTimeoutMs = 10_000;
/**
 * How long to wait for an unresponsive cluster. The `switching` stage has no limit, because neither cluster may be
 * serving the tenant.
 */
const silenceMsMax = 300_000;
const noteEveryMs = 5000;

export interface MoveFigures {
  /**
   * The tenant's row count when the last part of the copy was read. `bytes` is how much this run stored at the target.
   */
  rows: number;
  bytes: number;
  fences: number;
  /**
   * The longest pause of the tenant's writes: from sending the fence that blocks them, until the fence was lifted or
   * the target had activated the tenant.
   */
  pausedMs: number;
}

export interface DriverOptions {
  readonly tenantId: number;
  /** A client for each cluster. `target` can be null only when the move is being aborted. */
  readonly clients: { readonly source: Client; readonly target: Client | null };
  readonly parts: TenantParts;
  readonly throttle: Throttle;
  readonly reporter: Reporter;
  /** Stops the move, except in the `switching` stage, when neither cluster may be serving the tenant. */
  readonly stop: AbortSignal;
  /** Stops the move even during the switch, once a cluster has failed to answer. */
  readonly insist: AbortSignal;
}

/** Performs the mover's requests on real clusters. */
export class MoveDriver {
  readonly figures: MoveFigures = { rows: 0, bytes: 0, fences: 0, pausedMs: 0 };
  private readonly options: DriverOptions;
  private readonly stopped = new AbortController();
  private stage: MoveStage | null = null;
  private read: PartRead | null = null;
  private fencedAtMs: number | null = null;
  /** For each kind of request, the time since which it has gone unanswered. */
  private readonly silentSinceMs = new Map<string, number>();
  private notedAtMs = 0;

  constructor(options: DriverOptions) {
    this.options = options;
  }

  async run(mover: Mover): Promise<MoveOutcome> {
    const { stop, reporter, parts } = this.options;
    const onStop = (): void => {
      if (this.stage === 'switching')
        reporter.note('Completing the switch first, because the tenant may be served nowhere.');
      else this.stopped.abort();
    };
    stop.addEventListener('abort', onStop);
    try {
      for (let next = mover.next(); ; next = mover.next(await this.answer(next.value))) {
        if (next.done === true) return next.value;
        if (stop.aborted && this.stage !== 'switching') throw this.unfinished('Interrupted', 'Interrupted.');
      }
    } finally {
      stop.removeEventListener('abort', onStop);
      reporter.endProgress();
      await parts.close();
    }
  }

  private async answer(request: MoveRequest): Promise<MoveAnswer> {
    const at = 'at' in request ? request.at : 'source';
    const kind = `${at} ${request.type}`;
    const startMs = performance.now();
    try {
      const answer = await this.perform(request);
      this.silentSinceMs.delete(kind);
      return answer;
    } catch (error) {
      if (this.stopped.signal.aborted) throw this.unfinished('Interrupted', 'Interrupted.');
      const { code, message, outcome, retryable, reason } = reportOf(error);
      if (isAccessCode(code)) throw this.unfinished(code, `The ${at} refused the token: ${message}`);
      if (outcome === undefined && code !== 'Unavailable') throw error;
      const isFinal =
        code === 'DiskFull' ||
        code === 'QuotaExceeded' ||
        (code !== 'Timeout' && outcome !== 'unknown' && retryable === false);
      if (isFinal && request.type !== 'command') throw error;
      if (isFinal) return { type: 'rejected', error: { code: code as KernelError['code'], message, reason } };
      const sinceMs = this.silentSinceMs.get(kind) ?? startMs;
      this.silentSinceMs.set(kind, sinceMs);
      this.noteSilence(at, message, performance.now() - sinceMs);
      return { type: 'unknown' };
    }
  }

  private async perform(request: MoveRequest): Promise<MoveAnswer> {
    const { clients, parts, tenantId, reporter } = this.options;
    const { signal } = this.stopped;
    switch (request.type) {
      case 'record':
      case 'command': {
        const client = clients[request.at];
        if (client === null && this.stage === 'switching') throw targetNeeded(tenantId);
        if (client === null) return { type: 'unknown' };
        if (request.type === 'command') return this.submit(request.at, client, request.command);
        return { type: 'record', record: await moveRecord(client, tenantId, { signal, timeoutMs: callTimeoutMs }) };
      }
      case 'part':
        this.read = await parts.read(request.cursor, request.from === 'primary', signal);
        this.figures.rows = this.read.totalRows;
        return { type: 'part', read: this.read };
      case 'wait':
        await sleep(request.ms, undefined, { signal });
        return { type: 'done' };
      case 'progress':
        if (request.stage !== this.stage) reporter.note(stageTexts[request.stage]);
        this.stage = request.stage;
        reporter.progress(() => this.progressText());
        return { type: 'done' };
      default:
        return unreachable(request);
    }
  }

  private async submit(at: MoveSide, client: Client, command: MoveTenant): Promise<MoveAnswer> {
    const { figures } = this;
    if (command.step === 'fence' && command.forMs > 0) {
      figures.fences += 1;
      this.fencedAtMs = performance.now();
    }
    const sentMs = performance.now();
    const { result } = await client.exec(command, { signal: this.stopped.signal, timeoutMs: callTimeoutMs });
    if (command.step === 'store') figures.bytes += command.part.length;
    if (command.step === 'store' || command.step === 'confirm') await this.rest(at, performance.now() - sentMs);
    if (
      this.fencedAtMs !== null &&
      (command.step === 'activate' || (command.step === 'fence' && command.forMs === 0))
    ) {
      figures.pausedMs = Math.max(figures.pausedMs, Math.round(performance.now() - this.fencedAtMs));
      this.fencedAtMs = null;
    }
    // Treat a missing result as an unknown outcome. An erasure can remove the result from a reply that is sent again.
    const record = (result as { readonly move?: MoveStatus | null } | undefined)?.move;
    return record === undefined ? { type: 'unknown' } : { type: 'applied', record };
  }

  /**
   * Pauses after a step of the copy, as the throttle advises. Only the first pass pauses, because the later ones must
   * catch up with the tenant's writes before the fence.
   */
  private async rest(at: MoveSide, tookMs: number): Promise<void> {
    if (this.stage !== 'copying' || this.read?.isCurrent !== false) return;
    const copy = { bytes: this.figures.bytes, pendingChanges: this.read.pendingChanges };
    const restMs = this.options.throttle.restMs(at, tookMs, copy);
    if (restMs > 0) await sleep(restMs, undefined, { signal: this.stopped.signal });
  }

  private noteSilence(at: MoveSide, problem: string, forMs: number): void {
    if (forMs < noteEveryMs) return;
    if (this.stage === 'switching' ? this.options.insist.aborted : forMs > silenceMsMax)
      throw this.unfinished('Unavailable', `Stopped waiting for the ${at}: ${problem}`);
    if (performance.now() - this.notedAtMs < noteEveryMs) return;
    this.notedAtMs = performance.now();
    this.options.reporter.note(`Waiting for the ${at}: ${problem}`);
  }

  private unfinished(code: string, problem: string): Error {
    const state =
      this.stage === 'switching' ? `Tenant ${this.options.tenantId} may be unavailable until the move ends. ` : '';
    return fail(code, problem, `${state}Run the command again to continue, or add --abort.`);
  }

  private progressText(): string {
    const { copiedRows = 0, totalRows = 0, pendingChanges = 0 } = this.read ?? {};
    const [copied, total, pending] = [copiedRows, totalRows, pendingChanges].map((n) => n.toLocaleString('en-US'));
    return `${copied} of ${total} rows, ${formatSize(this.figures.bytes, { round: 'tenths' })} sent, ${pending} changes behind`;
  }
}

const stageTexts: Readonly<Record<MoveStage, string>> = {
  copying: 'Copying.',
  following: 'Catching up with changes.',
  building: 'Waiting for a schema change to finish.',
  switching: 'Switching.',
};

const targetNeeded = (tenantId: number): Error =>
  fail(
    'TargetNeeded',
    `The source has released tenant ${tenantId}, and the target, which is unavailable, may already have served it.`,
    'Start the target and run this again. If it is lost for good, add --target-lost, and never start it again.',
  );
