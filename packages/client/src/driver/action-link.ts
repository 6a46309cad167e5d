import { type CallFailure, closedText } from '../session/failure.ts';
import type { CallResult } from '../session/session-types.ts';
import type { Platform, Socket } from '../transport/socket.ts';

// Actions have a connection of their own, because they outlast failovers and tokens, and must never be sent twice. A
// frame is a line of JSON, followed by any input or result. The client's first frame is only its token, and it sends
// calls once the node has answered that. The node sends `{}` as a sign of life.

/** Where a node's client port takes this connection. */
export const actionsPath = '/v1/actions';

/** A call to an action. It travels with an `id`, under which the node returns its `result`. */
export interface ActionRequest {
  readonly tenantId: number;
  readonly name: string;
  readonly input: string;
  readonly idempotencyKey?: string | undefined;
  /** A token that replaces the connection's token for this call. Empty for a visitor. */
  readonly token?: string | undefined;
}

/** The interval at which an unused connection is closed. */
const checkMs = 3000;
/** The node counts as lost after this many intervals of `checkMs` without a frame from it. */
const silentChecksMax = 10;

/** One connection for actions, with one token. */
export class ActionLink {
  readonly #socket: Socket;
  readonly #calls = new Map<number, ActionRequest>();
  readonly #settle: (id: number, result: CallResult) => void;
  readonly #closed: () => void;
  #isWelcomed = false;
  #isClosed = false;
  #silentChecks = 0;
  readonly #timer = setInterval(() => {
    if (this.#calls.size === 0 || ++this.#silentChecks > silentChecksMax) this.#lose('the node does not answer');
  }, checkMs);

  constructor(
    { dial }: Platform,
    endpoint: string,
    token: string | undefined,
    settle: (id: number, result: CallResult) => void,
    closed: () => void,
  ) {
    this.#settle = settle;
    this.#closed = closed;
    this.#socket = dial(endpoint.replace(/\/?(\?.*)?$/, actionsPath), {
      onOpen: () => this.#socket.send(new TextEncoder().encode(token)),
      onFrame: (frame) => this.#receive(frame),
      onClose: (reason) => this.#lose(reason),
    });
  }

  call(id: number, request: ActionRequest): void {
    this.#calls.set(id, request);
    if (this.#isWelcomed) this.#send(id, request);
  }

  /** Fails a call, if it is one of this connection's. */
  giveUp(id: number, code: CallFailure['code'], why: string): void {
    if (!this.#calls.delete(id)) return;
    const isSent = this.#isWelcomed;
    const message = isSent ? `${why} The action was sent and may still take effect.` : why;
    const retryable = !isSent && code !== 'Aborted' && code !== 'Closed';
    this.#settle(id, {
      type: 'failure',
      failure: { code, message, retryable, outcome: isSent ? 'unknown' : 'not-applied' },
    });
  }

  async close(code: CallFailure['code'] = 'Closed', why: string = closedText): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#closed();
    for (const id of this.#calls.keys()) this.giveUp(id, code, why);
    await this.#socket.close();
  }

  #lose(reason: string): void {
    void this.close(this.#isWelcomed ? 'FunctionFailed' : 'ConnectFailed', `The connection failed: ${reason}.`);
  }

  #send(id: number, { input, ...head }: ActionRequest): void {
    this.#socket.send(new TextEncoder().encode(`${JSON.stringify({ id, ...head })}\n${input}`));
  }

  #receive(frame: Uint8Array): void {
    this.#silentChecks = 0;
    try {
      const [head = '', json] = new TextDecoder().decode(frame).split('\n');
      const { id, result } = JSON.parse(head, (name, value) => (name === 'json' ? json : value));
      if (this.#calls.delete(id)) this.#settle(id, result);
    } catch {
      // Ignore a frame that is not JSON. A node sends its last error in the binary protocol, and repeats it as the
      // reason of the close.
      return;
    }
    if (!this.#isWelcomed) for (const [id, request] of this.#calls) this.#send(id, request);
    this.#isWelcomed = true;
  }
}
