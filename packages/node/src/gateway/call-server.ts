import { type Caller, err, ok, type Result, withoutToken } from '@kimberlite/base';
import type { Delivery, DeliveryEnd, Sender } from '@kimberlite/client/embedded';
import type { Credentials, Host, TokenCheck } from '@kimberlite/host';
import { inputAccountOf, type InputScheduler, type Step } from '../network/client/input-scheduler.ts';
import type { Source } from '../network/client/source.ts';
import { type Authenticator, type LoginResult, notJwtMessage } from '../security/authenticator.ts';

export interface CallServerOptions {
  readonly host: () => Pick<Host<unknown>, 'receiveCall' | 'clientClosed'>;
  readonly authenticator: Authenticator;
  readonly inputs: InputScheduler;
  /** Verifies the tokens inside the commands of `/v1/exec`. */
  readonly checkTokens: (check: TokenCheck, source: Source) => Iterable<Step>;
}

interface Served {
  readonly connection: number;
  readonly delivery: Delivery;
  readonly unreadBytes: (() => number) | undefined;
  /** Reports the result to the sender. Null once the sender has cancelled the request. */
  ended: ((end: DeliveryEnd) => void) | null;
}

type Verdict = Result<Credentials | undefined, { code: 'Unauthenticated' | 'Overloaded'; message: string }>;

const refuse = (message: string): Verdict => err({ code: 'Unauthenticated', message });

export const unrestricted: Caller = {
  role: 'admin',
  tenantId: 'all',
  tables: null,
  issuer: null,
  subject: null,
  ...withoutToken,
};

function verdictOf(login: LoginResult, { address, isOfRun }: Sender): Verdict {
  if (!login.ok) {
    const { code, message } = login.error;
    return code === 'unauthenticated' ? refuse(message) : err({ code: 'Overloaded', message });
  }
  if (isOfRun === true && login.value.credentials === undefined) return refuse(notJwtMessage);
  const { caller: holder = unrestricted, isVerified = false } = login.value.credentials ?? {};
  const caller = holder.subject === null ? { account: holder.tokenId ?? address, ...holder } : holder;
  return ok({ caller: isOfRun === true && isVerified ? { isPerCall: true, ...caller } : caller, isVerified });
}

/**
 * Hands requests and queries from a node's gateway (deliveries) to this node's replica, with the same scheduling and
 * admission as the frames of an SDK client.
 */
export class CallServer {
  private readonly options: CallServerOptions;
  /**
   * The last connection id that was made up for a delivery. These ids are negative, so that they cannot collide with
   * those of WebSocket connections.
   */
  private lastConnection = 0;

  constructor(options: CallServerOptions) {
    this.options = options;
  }

  /**
   * Submits a request or query to the local replica, and returns a function that cancels it. If it came from another
   * node, `unreadBytes` measures the replies that are queued for that node.
   */
  readonly deliver = (
    delivery: Delivery,
    ended: (end: DeliveryEnd) => void,
    unreadBytes?: () => number,
  ): (() => void) => {
    const { host, inputs } = this.options;
    const served: Served = { connection: --this.lastConnection, delivery, ended, unreadBytes };
    const schedule = (login: Verdict): void => {
      const caller = login.ok ? login.value?.caller : undefined;
      inputs.add(
        inputAccountOf(caller, delivery.sender.address, unreadBytes === undefined),
        this.handle(served, login),
      );
    };
    const login = this.login(delivery);
    if (login instanceof Promise) void login.then(schedule);
    else schedule(login);
    return () => {
      served.ended = null;
      host().clientClosed(served.connection);
    };
  };

  private *handle(served: Served, login: Verdict): Generator<Step, void> {
    if (served.ended === null) return;
    const { client, sender, view, message } = served.delivery;
    const steps = this.options.host().receiveCall(served.connection, {
      client,
      view,
      login,
      message,
      unreadBytes: served.unreadBytes,
      replied: (messages) => served.ended?.({ type: 'replied', messages }),
    });
    for (const step of steps) {
      if (typeof step === 'number') yield step;
      else yield* this.options.checkTokens(step, { address: sender.address });
    }
  }

  /**
   * Authenticates the sender of a delivery. A call is sent again through a failover, so it can arrive long after its
   * own node has checked the token.
   */
  private login({ sender, message }: Delivery): Verdict | Promise<Verdict> {
    const { authenticator } = this.options;
    const { token, caller, address } = sender;
    // Request 0 registers a session. That session belongs to the node, so the request counts against no sender's
    // limits.
    if (message.type === 'request' && message.request.number === 0) return ok(undefined);
    if (caller !== undefined)
      return Date.now() < caller.expiresAtMs
        ? ok({ caller, isVerified: true })
        : refuse('the token has expired; get a new one');
    const login = token === undefined && !authenticator.isRequired ? ok({}) : authenticator.login(token, address);
    return login instanceof Promise ? login.then((result) => verdictOf(result, sender)) : verdictOf(login, sender);
  }
}
