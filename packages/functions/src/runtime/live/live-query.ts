import { relatedQueryDenial, Work } from '@kimberlite/adapter';
import { type Caller, err, replyBytesMax } from '@kimberlite/base';
import {
  answerTypes,
  type KernelError,
  type KernelState,
  PresentQuery,
  type Query,
  type QueryAnswer,
  queryTooSlow,
} from '@kimberlite/kernel';
import { encodeQueryAnswer, type LiveContext, packAnswer } from '@kimberlite/wire';
import type { Viewer } from './live-audiences.ts';
import { type Ended, Followed } from './live-followed.ts';
import type { FunctionRunner } from '../runner/runner.ts';

/** A validated query on a table or a projection that one caller follows. */
export class FollowedQuery extends Followed {
  private readonly query: Query;
  private readonly caller: Caller | undefined;
  private running: PresentQuery | null = null;
  private work: Work | null = null;
  private ticket = 0;

  constructor(runner: FunctionRunner, query: Query, inputBytes: number, caller: Caller | undefined, viewer: Viewer) {
    super(runner, query.tenantId, inputBytes, viewer);
    this.query = query;
    this.caller = caller;
  }

  protected get memoryBytes(): number {
    return this.running?.memoryBytes ?? 0;
  }

  protected get currentLoads(): null {
    return null;
  }

  protected step(context: LiveContext<KernelState>): Ended | null {
    const { meter } = this.runner;
    if (meter === undefined) return this.slice(context);
    const work = (this.work ??= new Work('live', this.tenantId, this.caller));
    const ended = meter.during(work, () => this.slice(context));
    if (ended !== null) meter.end(work, ended.error?.code);
    return ended;
  }

  private slice({ state, exceededMs }: LiveContext<KernelState>): Ended | null {
    const { query, caller, tenantId } = this;
    if (exceededMs !== undefined) return this.failed(queryTooSlow({ tenantId, name: query.table }, exceededMs));
    // Check access to related tables before each run, because the schema may have gained a reference since the last.
    const message = this.running === null && caller !== undefined ? relatedQueryDenial(caller, query, state) : null;
    if (message !== null) return this.failed({ code: 'PermissionDenied', message, retryable: false, tenantId });
    if (this.running === null) this.ticket = this.viewer?.startRun() ?? 0;
    const running = (this.running ??= new PresentQuery(state, query));
    this.timed(() => running.advance());
    const { answered, source } = running;
    if (answered === undefined) return null;
    if (!answered.ok) return this.failed(answered.error);
    const answer = this.encode(state, answered.value);
    if (answer.length > replyBytesMax) return this.tooLarge(answer.length);
    return { answer, error: null, sources: [source], reach: 'rights', ticket: this.ticket };
  }

  override postpone(): void {
    super.postpone();
    this.running = null;
    this.work = null;
  }

  /**
   * Encodes an answer with an empty cursor. The client needs to know only whether there is one, and its text could
   * differ between equal results.
   */
  private encode(state: KernelState, { rows, cursor }: QueryAnswer): Uint8Array {
    const { types, related } = answerTypes(state, this.query);
    const answer = { rows, position: 0, timestamp: 0, ...(cursor !== undefined && { cursor: '' }) };
    return new Uint8Array(packAnswer(answer, types, related));
  }

  private tooLarge(bytes: number): Ended {
    const { tenantId, table } = this.query;
    const message = `a live query must fit in one page, but this one has ${bytes} bytes; lower its limit or select fewer columns`;
    const exceeded = { bound: 'queryReplyBytesMax', limit: replyBytesMax, suggestedIndex: [] } as const;
    return this.failed({ code: 'QueryTooExpensive', message, retryable: false, tenantId, table, ...exceeded });
  }

  private failed(error: KernelError): Ended {
    return {
      answer: encodeQueryAnswer(err(error)),
      error,
      sources: [{ query: this.query }],
      reach: 'none',
      ticket: this.ticket,
    };
  }
}
