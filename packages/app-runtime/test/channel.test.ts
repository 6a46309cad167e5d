import { Duplex } from 'node:stream';
import { setImmediate as iteration } from 'node:timers/promises';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Channel } from '../src/actions/protocol/channel.ts';

const { constant, nat, boolean } = fc;
const record = (members) => fc.record(members, { noNullPrototype: true });
const optional = (values) => fc.option(values, { nil: undefined, freq: 2 });
const text = fc.string({ unit: 'binary', maxLength: 4 });
const bytes = fc.tuple(fc.constantFrom(0, 3, 5000), nat(255)).map(([size, byte]) => Buffer.alloc(size, byte));
const headers = fc.array(fc.tuple(text, text), { maxLength: 2 });
const message = (type, members) => record({ type: constant(type), run: nat(), ...members });

const request = record({
  method: text,
  url: text,
  origin: optional(text),
  headers,
  streamedBytes: nat(),
  trustsLength: boolean(),
  params: record({ id: text }),
});
const job = record({
  name: text,
  tenantId: nat(),
  caller: record({ id: text, role: text, issuer: fc.option(text) }),
  claims: optional(text),
  address: optional(text),
  runId: text,
  attempt: constant(1),
  mayRepeat: constant(false),
  input: fc.oneof(text, request),
});
const asked = record({
  type: constant('call'),
  name: text,
  input: text,
  idempotencyKey: optional(text),
  retryRejected: optional(boolean()),
  token: optional(text),
});
const head = optional(record({ status: nat(), headers, length: optional(nat()), encoding: optional(text) }));
const end = record({ type: constant('ok'), json: constant(''), seen: record({ position: nat(), timestamp: nat() }) });
const messages = fc.oneof(
  message('run', { job, origin: optional(text), payload: optional(bytes) }),
  message('ask', { question: nat(), asked }),
  message('part', { head, payload: bytes, heldBytes: nat(), spooledBytes: nat(), isLast: constant(true), end }),
  message('body', { payload: optional(bytes) }),
  message('returned', { payload: text }),
);
const comparable = (each) => ({ ...each, payload: [typeof each.payload, each.payload?.toString('hex')] });

test('messages arrive unchanged, however the pipe cuts and delays them', async () => {
  const arrive = async (batches, readBytes, fastWrites) => {
    const pass = (chunk, written) => {
      for (let at = 0; at < chunk.length; at += readBytes) pipe.push(Buffer.from(chunk.subarray(at, at + readBytes)));
      written();
    };
    const write = (chunk, _, written) =>
      fastWrites-- > 0 ? pass(chunk, written) : process.nextTick(pass, chunk, written);
    const pipe = new Duplex({ read: () => {}, write });
    const received = [];
    const channel = new Channel(pipe, (each) => received.push(each));
    for (const batch of batches) {
      for (const each of batch) channel.send(each);
      channel.flush();
    }
    await iteration();
    expect(received.map(comparable)).toEqual(batches.flat().map(comparable));
  };
  const batches = fc.array(fc.array(messages, { maxLength: 4 }), { maxLength: 5 });
  await fc.assert(fc.asyncProperty(batches, fc.constantFrom(7, 100, 65_536), nat(3), arrive), { seed: 1 });
});
