import type { ServerMessage } from '../client/client-message.ts';

/** Converts a message of protocol version 2 to the form that a version 1 client parses. */
export function toVersion1(message: ServerMessage): ServerMessage {
  if (message.type === 'status') {
    const { warnings: _warnings, health: _health, ...row } = message.row;
    return { type: 'status', row };
  }
  if (message.type !== 'reply' || message.reply.type !== 'refused') return message;
  const { reason, retryAfterMs, view, primary, message: problem } = message.reply.refusal;
  if (reason === 'disk-full')
    return { type: 'reply', reply: { ...message.reply, refusal: { reason, retryAfterMs, view, primary } } };
  if (reason !== 'heap-full') return message;
  // Only `invalid` makes a version 1 client fail the calls at once, with the node's message.
  const text = `QuotaExceeded: ${problem}. The whole batch was refused; send deletes apart from other writes.`;
  const refusal = { reason: 'invalid', retryAfterMs, view, primary, message: text } as const;
  return { type: 'reply', reply: { ...message.reply, refusal } };
}
