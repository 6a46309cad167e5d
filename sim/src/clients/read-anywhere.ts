import {
  assert,
  type ClientId,
  protocolVersion,
  protocolVersionOldest,
  randomInt,
  requestNumber,
  sessionNumber,
} from '@kimberlite/base';
import type { Query, QueryAnswer } from '@kimberlite/kernel';
import type { ReadLevel } from '@kimberlite/vsr';
import { type ClientMessage, decodeQueryAnswer, encodeQuery, type ServerMessage } from '@kimberlite/wire';
import { randomHex128 } from '../random.ts';
import type { PlainClientOptions } from './plain-client.ts';

/** Sends a query once. `answered` is not called if the replica refuses it or cannot be reached. */
export type ReadAnywhere = (query: Query, level: ReadLevel, answered: (answer: QueryAnswer) => void) => void;

/** How long a connection stays open without an answer. */
const timeoutUs = 1_000_000;

/**
 * Reads from a random replica, over a new connection and without a session. The other clients follow the primary, so
 * they would seldom reach a replica that lags.
 */
export function readAnywhere(options: Omit<PlainClientOptions, 'hasher' | 'giveUpUs'>): ReadAnywhere {
  const { scheduler, links, codec, cluster, index, machines = () => options.nodes } = options;
  const random = scheduler.random('read anywhere');
  return (query, level, answered) => {
    const client = randomHex128(random) as ClientId;
    const send = (message: ClientMessage, version: number): void =>
      links.sendToNode(connection, codec.encodeClientFrame([message], version));
    const onMessage = (message: ServerMessage): void => {
      if (message.type === 'welcome') {
        const asked = { session: sessionNumber(0), query: 1, after: requestNumber(0), level, body: encodeQuery(query) };
        send({ type: 'query', query: asked }, message.protocolVersion);
      }
      if (message.type !== 'reply') return;
      links.closeFromClient(connection);
      if (message.reply.type !== 'answer') return;
      const answer = decodeQueryAnswer(message.reply.body);
      assert(answer.ok, 'a node sends answers its own codec reads');
      if (answer.value.ok) return answered(answer.value.value);
      if (answer.value.error.code === 'TenantMoved') return;
      assert(level.type === 'local', 'only a local read may see a state from before its table');
    };
    const connection = links.dial(index, randomInt(random, 0, machines() - 1), {
      opened: () => send({ type: 'hello', protocolVersion, protocolVersionOldest, client, cluster }, protocolVersion),
      received: (frame) => {
        const messages = codec.decodeServerFrame(frame);
        assert(messages.ok, 'a node sends frames its own codec reads');
        messages.value.forEach(onMessage);
      },
      closed: () => {},
    });
    scheduler.after(timeoutUs, () => links.closeFromClient(connection));
  };
}
