import type { FromChild, Load, RouteRequest, SentFromExecutor, SentToExecutor } from './messages.ts';
import type { Printed } from './printed.ts';

// The messages that every run of a route needs cross the channel as tuples, because JSON spends most of its time on the
// names of members. JSON turns an undefined item into null.

export type Payload = Uint8Array | string | undefined;
export type Message = (Load | SentToExecutor | SentFromExecutor | FromChild | Printed) & { readonly payload?: Payload };

const tags = { route: 0, call: 1, response: 2 } as const;

function packRoute({ run, job, origin }: Extract<Message, { type: 'run' }>, request: RouteRequest) {
  const { name, tenantId, caller, claims, address, runId } = job;
  const { method, url, headers, streamedBytes, trustsLength, params } = request;
  return [
    tags.route,
    [run, origin, name, tenantId, runId],
    [caller.id, caller.role, caller.issuer, claims, address],
    [method, url, request.origin, headers, streamedBytes, trustsLength, params],
  ] as const;
}

function unpackRoute(tuple: ReturnType<typeof packRoute>, payload: Uint8Array | undefined): Message {
  const [run, origin, name, tenantId, runId] = tuple[1];
  const [id, role, issuer, claims, address] = tuple[2];
  const [method, url, own, headers, streamedBytes, trustsLength, params] = tuple[3];
  const job = {
    name,
    tenantId,
    caller: { id, role, issuer },
    claims: claims ?? undefined,
    address: address ?? undefined,
    runId,
    attempt: 1,
    mayRepeat: false,
    input: { method, url, origin: own ?? undefined, headers, streamedBytes, trustsLength, params },
  };
  return { type: 'run', run, job, origin: origin ?? undefined, payload };
}

/** Converts a message to its tuple. Null if it has no such form. */
export function toTuple(message: Message) {
  if (message.type === 'run' && typeof message.job.input !== 'string') return packRoute(message, message.job.input);
  if (message.type === 'ask' && message.asked.type === 'call') {
    const { name, input, idempotencyKey, retryRejected, token } = message.asked;
    return [tags.call, message.run, message.question, name, input, idempotencyKey, retryRejected, token] as const;
  }
  if (message.type !== 'part' || message.head === undefined || message.end?.type !== 'ok') return null;
  const { run, heldBytes, spooledBytes } = message;
  const { status, headers, length, encoding } = message.head;
  const { position, timestamp } = message.end.seen;
  return [tags.response, run, status, headers, length, encoding, heldBytes, spooledBytes, position, timestamp] as const;
}

export type Tuple = NonNullable<ReturnType<typeof toTuple>>;

export function fromTuple(tuple: Tuple, payload: Uint8Array | undefined): Message {
  if (tuple[0] === tags.route) return unpackRoute(tuple, payload);
  if (tuple[0] === tags.call) {
    const [, run, question, name, input, key, retryRejected, token] = tuple;
    const asked = {
      type: 'call',
      name,
      input,
      idempotencyKey: key ?? undefined,
      retryRejected: retryRejected ?? undefined,
      token: token ?? undefined,
    } as const;
    return { type: 'ask', run, question, asked };
  }
  if (tuple[0] !== tags.response || payload === undefined) throw new TypeError('the tuple is not a message');
  const [, run, status, headers, length, encoding, heldBytes, spooledBytes, position, timestamp] = tuple;
  const head = { status, headers, length: length ?? undefined, encoding: encoding ?? undefined };
  const end = { type: 'ok', json: '', seen: { position, timestamp } } as const;
  return { type: 'part', run, head, payload, heldBytes, spooledBytes, isLast: true, end };
}
