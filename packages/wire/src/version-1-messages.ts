import type { ServerMessage } from './client-message.ts';

/** Removes what version 2 added: version 1 clients parse strictly and close the connection on an unknown field. */
export function toVersion1(message: ServerMessage): ServerMessage {
  if (message.type !== 'status') return message;
  const { warnings: _warnings, ...row } = message.row;
  return { type: 'status', row };
}
