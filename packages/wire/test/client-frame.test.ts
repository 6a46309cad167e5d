import { createKernelStateMachine } from '@kimberlite/adapter';
import { clientId, crc32, protocolVersion, requestBodyBytesMax, requestNumber, sessionNumber } from '@kimberlite/base';
import { expect, test } from 'vitest';
import { packFrameBody } from '../src/encoding/msgpack.ts';
import { sealFrame } from '../src/frame.ts';
import { type ClientMessage, createCodec, encodeCommands } from '../src/index.ts';
import { messagesPerFrameMax } from '../src/limits.ts';

const codec = createCodec();
const many = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));
const frameOf = (value: unknown, version = protocolVersion) =>
  sealFrame('client', version, packFrameBody(value).slice(), crc32);

const query = (query: number, after: number): ClientMessage => ({
  type: 'query',
  query: {
    ...{ session: sessionNumber(1), query, after: requestNumber(after) },
    ...{ level: { type: 'at-least', position: 1 }, body: Uint8Array.of(query % 256) },
  },
});

test.each([
  ['one batch', (i: number) => query(i, 0)],
  ['a batch for each query', (i: number) => query(i, i)],
  ['batches of ten', (i: number) => query(i, Math.floor(i / 10))],
])('a full frame with %s is accepted', (_, make) => {
  const messages = many(messagesPerFrameMax, make);
  const decoded = codec.decodeClientFrame(codec.encodeClientFrame(messages, 1));
  expect(decoded.ok && [decoded.value.length, decoded.value.at(-1)]).toEqual([messagesPerFrameMax, messages.at(-1)]);
});

test('a frame of very many values is refused before they are built', () => {
  const hello = { type: 'hello', protocolVersion, client: clientId('a'.repeat(32)), cluster: null };
  const padded = many(100, () => ({ ...hello, later: many(1_000, () => 0) }));
  for (const frame of [frameOf([many(100_000, () => [])]), frameOf(padded, 0)]) {
    expect(codec.decodeClientFrame(frame)).toMatchObject({
      error: { message: expect.stringMatching(/more than \d+ values/) },
    });
  }
});

test('a large frame must end with its last message', () => {
  const body = packFrameBody(many(2_000, () => ({ type: 'status' })));
  for (const changed of [Uint8Array.of(...body, 0), body.slice(0, -1)])
    expect(codec.decodeClientFrame(sealFrame('client', protocolVersion, changed, crc32)).ok).toBe(false);
});

test('an oversized watch is decoded, so that only it is refused', () => {
  const watch = { type: 'watch', watch: 1, after: 0, credit: 1, body: new Uint8Array(requestBodyBytesMax + 1) };
  const decoded = codec.decodeClientFrame(frameOf([watch]));
  expect(decoded.ok && decoded.value.map((each) => each.type === 'watch' && each.body.length)).toEqual([
    watch.body.length,
  ]);
  expect(codec.decodeClientFrame(frameOf([{ ...watch, credit: 0 }])).ok).toBe(false);
});

test('a token with the call role cannot have a body of many values decoded, but can send a request full of calls', () => {
  const { screen } = createKernelStateMachine().access;
  const grant = { role: 'call', tenantId: 1, tables: null } as const;
  const calls = many(
    512,
    (i) => ({ type: 'Invoke', tenantId: 1, name: 'f', input: '0'.repeat(1_900), idempotencyId: `${i}` }) as const,
  );
  const dense = encodeCommands([
    { type: 'Insert', tenantId: 1, table: 't', row: { list: many(10_000, () => []) } },
  ]).slice();
  expect(screen?.(grant, encodeCommands(calls))).toBeNull();
  expect(screen?.(grant, dense)).toMatch(/can only call functions/);
  expect(screen?.({ ...grant, role: 'write' }, dense)).toBeNull();
});
