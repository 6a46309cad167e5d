import { on, once } from 'node:events';
import type { OutputBatch, OutputReader } from '@kimberlite/app-runtime/ports';
import { type OutputCursor, replicaUrl } from '@kimberlite/wire';
import { WebSocket } from 'ws';
import { z } from 'zod';
import { dialOptions, handshakeTimeoutMs } from '../network/socket-limits.ts';
import { type ActionRequest, actionTimeoutMs } from './action-socket.ts';
import type { AccessRefusal } from './admin-access.ts';
import { actionHeader } from './admin-actions.ts';

// The output of handlers, over the client port. The reader sends a cursor as JSON, and gets one batch before it asks
// again.

export const logsPath = '/admin/logs';

export type LogsAnswer = ({ readonly ok: true } & OutputBatch) | AccessRefusal;

/**
 * The unsent bytes that a reader may have. That is more than one batch, because under TLS a write can still count as
 * unsent when the reader's next question arrives.
 */
const unsentBytesMax = 1_048_576;

const question = z.union([z.int().min(0), z.object({ run: z.string(), next: z.int().min(0) })]);

export interface LogsOptions {
  readonly output: OutputReader;
  readonly authorize: () => Promise<AccessRefusal | null>;
  readonly isStillAdmitted: () => boolean;
}

/**
 * Serves the handlers' output on a WebSocket, one batch per request. It disconnects a reader that stalls or that asks
 * without reading; the reader can reconnect and resume from its cursor.
 */
export function serveLogs(socket: WebSocket, { output, authorize, isStillAdmitted }: LogsOptions): void {
  const end = (): void => socket.terminate();
  let deadline = setTimeout(end, 2 * handshakeTimeoutMs).unref();
  let authorized: Promise<AccessRefusal | null> | undefined;
  let isAnswering = false;
  const answer = async (data: Buffer): Promise<void> => {
    if (isAnswering || socket.bufferedAmount > unsentBytesMax) return end();
    isAnswering = true;
    const refusal = await (authorized ??= authorize());
    if (refusal !== null) return socket.send(JSON.stringify(refusal));
    if (!isStillAdmitted()) return end();
    socket.send(JSON.stringify({ ok: true, ...output.read(question.parse(JSON.parse(data.toString()))) }));
    isAnswering = false;
    clearTimeout(deadline);
    deadline = setTimeout(end, actionTimeoutMs).unref();
  };
  socket.on('error', end).on('message', (data: Buffer) => void answer(data).catch(end));
}

/**
 * Yields batches of handler output from one replica, and requests each only when the consumer is ready for it. Throws
 * when the connection fails or the signal fires.
 */
export async function* readLogs(
  { endpoint, cluster, replica, token, ca }: Omit<ActionRequest, 'route'>,
  from: OutputCursor | number,
  signal: AbortSignal,
): AsyncGenerator<LogsAnswer, void> {
  const headers = { [actionHeader]: cluster, ...(token !== undefined && { authorization: `Bearer ${token}` }) };
  const options = { ...dialOptions, handshakeTimeout: actionTimeoutMs, headers, ca };
  signal.throwIfAborted();
  const socket = new WebSocket(replicaUrl(endpoint, replica, logsPath), options).on('error', () => {});
  const messages = on(socket, 'message', { signal, close: ['close'] });
  try {
    await once(socket, 'open', { signal });
    for (let cursor = from; ;) {
      socket.send(JSON.stringify(cursor));
      const late = setTimeout(() => socket.terminate(), actionTimeoutMs);
      const message = await messages.next().finally(() => clearTimeout(late));
      if (message.done === true) throw new Error('the connection was closed');
      const [data, isBinary] = message.value as [Buffer, boolean];
      if (isBinary) throw new Error('the node runs an older release');
      const answer = JSON.parse(data.toString()) as LogsAnswer;
      yield answer;
      if (!answer.ok) return;
      cursor = answer.cursor;
    }
  } finally {
    socket.terminate();
  }
}
