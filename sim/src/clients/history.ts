/** One command or read as a client saw it. */
export interface Call {
  readonly id: number;
  readonly client: number;
  /** `table` and `key` identify the row. */
  readonly table: string;
  readonly key: number;
  readonly type: 'insert' | 'update' | 'upsert' | 'delete' | 'get';
  /** Identifies the command: the value that a write stores, or a delete's idempotency key. Empty for a read. */
  readonly marker: string;
  /**
   * The call's idempotency key, if any. The workload gives two calls the same key on purpose, so the second must be a
   * replay of the first.
   */
  readonly idempotencyId: string | null;
  /** When the call was made, as a number from one counter that orders all invocations and returns. */
  readonly invokedAt: number;
  readonly invokedUs: number;
  end: CallEnd | null;
}

export type CallEnd =
  | {
      readonly type: 'ok';
      readonly returnedAt: number;
      readonly returnedUs: number;
      /** For a command, its op. For a read, the op of the state that answered it. */
      readonly op: number;
      readonly position: number;
      readonly timestamp: number;
      readonly isReplay: boolean;
      /** What a read found. */
      readonly value: string | null;
    }
  /** The state machine rejected the command. A rejection is as durable and ordered as a success. */
  | {
      readonly type: 'rejected';
      readonly returnedAt: number;
      readonly returnedUs: number;
      /** Null if the client does not report it. */
      readonly op: number | null;
      readonly position: number;
      readonly code: string;
    }
  | { readonly type: 'not-applied' | 'unknown'; readonly returnedAt: number; readonly returnedUs: number };

const isAnswer = ({ type }: CallEnd): boolean => type === 'ok' || type === 'rejected';

/** Every client call and its result, in order. */
export class History {
  readonly calls: Call[] = [];
  private order = 0;
  private commands = 0;
  private queries = 0;

  invoke(call: Omit<Call, 'id' | 'invokedAt' | 'end'>): Call {
    const { client, table, key, type, marker, idempotencyId, invokedUs } = call;
    const id = this.calls.length;
    const invokedAt = ++this.order;
    const made: Call = { id, client, table, key, type, marker, idempotencyId, invokedAt, invokedUs, end: null };
    this.calls.push(made);
    return made;
  }

  /** The next sequence number, for a return. */
  next(): number {
    this.order += 1;
    return this.order;
  }

  finish(call: Call, end: CallEnd): void {
    call.end = end;
    if (isAnswer(end)) this.countAnswer(call.type === 'get' ? 'query' : 'command');
  }

  /**
   * Counts an answered command or query. Workloads that do not record their calls in `calls`, such as programs and
   * stock, are counted here too.
   */
  countAnswer(type: 'command' | 'query'): void {
    if (type === 'query') this.queries += 1;
    else this.commands += 1;
  }

  /** Whether any call is unfinished, or has ended without an answer since `sinceUs`. */
  isWaitedFor(sinceUs: number): boolean {
    return this.calls.some(({ end }) => end === null || (!isAnswer(end) && end.returnedUs >= sinceUs));
  }

  /** Commands that were acknowledged, rejections included. */
  get acknowledged(): number {
    return this.commands;
  }

  get reads(): number {
    return this.queries;
  }

  get answered(): number {
    return this.commands + this.queries;
  }
}
