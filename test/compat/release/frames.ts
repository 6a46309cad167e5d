import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { type Result, toHex } from '@kimberlite/base';
import { type ClientMessage, createCodec, type ServerMessage } from '@kimberlite/wire';
import { expect } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { type Entry, readEntries, show } from '../golden/golden-text.ts';
import { type Build, currentBuild } from './build.ts';

export function unwrap<T>(result: Result<T, unknown>): T {
  if (!result.ok) throw new Error(`cannot decode: ${show(result.error)}`);
  return result.value;
}

/** Decodes a frame with the code of `build`, including the commands, queries and replies in it. */
export function describeFrame(build: Build, sender: string, bytes: Uint8Array): string {
  const wire = build.load('wire/index');
  const open = (message: ClientMessage | ServerMessage): object => {
    if (message.type === 'request' && message.request.body.length > 0) {
      return { ...message.request, body: unwrap(wire.decodeCommands(message.request.body)) };
    }
    if (message.type === 'reply' && message.reply.type === 'outcome') {
      return { ...message.reply, body: unwrap(wire.decodeOutcomes(message.reply.body)) };
    }
    if (message.type === 'reply' && message.reply.type === 'answer') {
      return { ...message.reply, body: unwrap(wire.decodeQueryAnswer(message.reply.body)) };
    }
    // The call of a query function stays as bytes.
    return message.type === 'query' && !wire.readQueryCall?.(message.query.body)
      ? { ...message.query, body: unwrap(wire.decodeQuery(message.query.body)) }
      : message;
  };
  const codec = wire.createCodec();
  const messages =
    sender === 'client' ? unwrap(codec.decodeClientFrame(bytes)) : unwrap(codec.decodeServerFrame(bytes));
  return show(wire.toJson(messages.map(open)));
}

/** Checks that the current build decodes recorded frames to the same messages, and encodes those to the same bytes. */
export function expectSameFrames(recorded: string, version: number): void {
  const codec = createCodec();
  for (const { name, says, bytes } of readEntries(recorded)) {
    expect(describeFrame(currentBuild, name, bytes)).toBe(says);
    const encoded =
      name === 'client'
        ? codec.encodeClientFrame(unwrap(codec.decodeClientFrame(bytes)), version)
        : codec.encodeServerFrame(unwrap(codec.decodeServerFrame(bytes)), version);
    expect(describeFrame(currentBuild, name, encoded)).toBe(says);
    // Decoding reorders the fields of a status row, and of a welcome with `versionInForce`, as it did in the release.
    if (!/"type":"status"|"type":"welcome","versionInForce"/.test(says))
      expect(toHex(encoded), says).toBe(toHex(bytes));
  }
}

/** Starts a proxy to `target` that records each frame under the name of its sender, `client` or `server`. */
export async function recordFrames(build: Build, target: string) {
  const frames: Entry[] = [];
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
  server.on('connection', (client) => {
    const node = new WebSocket(target);
    const opened = once(node, 'open');
    const forward = (name: string, from: WebSocket, to: WebSocket): void => {
      from.on('close', () => to.close());
      from.on('message', (data: Buffer) => {
        const bytes = new Uint8Array(data);
        frames.push({ name, says: describeFrame(build, name, bytes), bytes });
        void opened.then(() => to.send(bytes));
      });
    };
    forward('client', client, node);
    forward('server', node, client);
  });
  await once(server, 'listening');
  const endpoint = `ws://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { endpoint, frames, [Symbol.dispose]: () => void server.close() };
}
