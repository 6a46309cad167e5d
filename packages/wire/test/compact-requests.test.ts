import { commandsPerRequestMax, crc32, type Grant, ok, requestBodyBytesMax, sha256Hasher } from '@kimberlite/base';
import { type CommandInput, type KernelState, stateHash } from '@kimberlite/kernel';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { isCompact } from '../src/compact/marker.ts';
import { sealFrame } from '../src/frame.ts';
import {
  type ClientMessage,
  createCodec,
  decodeCommands,
  decodeOutcomes,
  encodeCommand,
  encodeCommands,
  encodeCompactCommand,
  frameHeaderBytes,
  joinCommands,
  messagesPerFrameMax,
  readCommands,
  validate,
} from '../src/index.ts';
import { clientMessage, serverMessage } from './arbitraries.ts';
import { applyBody, damage, machine, rowCommand, withTables } from './compact-calls.ts';

const seed = 23_001;
const upsert = (row: object) => ({ type: 'Upsert', tenantId: 1, table: 't', row }) as CommandInput;

function normalised(command: unknown): CommandInput {
  const valid = validate(command);
  return valid.ok ? valid.value : expect.unreachable(valid.error.message);
}

const batch = fc.array(
  rowCommand.filter((command) => validate(command).ok),
  { minLength: 1, maxLength: 8 },
);

/** As release 0.2.0 encodes them: a heading that the body has already is replaced by its index. */
function compactBody(commands: readonly unknown[]): Uint8Array {
  const calls = commands.map((command) => encodeCompactCommand(command) ?? encodeCommand(normalised(command)));
  if (!calls.every(isCompact)) return joinCommands(calls);
  const headings: string[] = [];
  const items = calls.flatMap((call) => {
    const heading = call.subarray(0, 11 + (call[1] << 8) + call[2]);
    const index = headings.indexOf(heading.join());
    if (index < 0) headings.push(heading.join());
    return index < 0 ? [...call] : [1, index >> 8, index, ...call.subarray(heading.length)];
  });
  return Uint8Array.from([0xc1, ...items]);
}
const msgpackBody = (commands: readonly unknown[]): Uint8Array => encodeCommands(commands.map(normalised));

function run(bodies: readonly Uint8Array[], state: KernelState = withTables()) {
  const outcomes = bodies.map((body) => {
    const applied = applyBody(state, body);
    state = applied.state;
    return decodeOutcomes(machine.restoreReply?.(applied.storedReply ?? applied.reply) ?? applied.reply);
  });
  return { outcomes, hash: stateHash(state) };
}

describe('compact requests', () => {
  it('encode only valid commands, and decode to what MessagePack would deliver', () => {
    const encoded = fc.sample(rowCommand, { seed, numRuns: 3000 }).filter((command) => encodeCompactCommand(command));
    expect(encoded.length).toBeGreaterThan(1000);
    for (const command of encoded) {
      expect(decodeCommands(compactBody([command]))).toEqual(decodeCommands(msgpackBody([command])));
    }
  });

  it('give the same outcomes and state as MessagePack, admitted here or not', () => {
    const property = fc.property(fc.array(batch, { maxLength: 4 }), fc.boolean(), (batches, isAdmitted) => {
      const bodies = batches.map(compactBody);
      if (isAdmitted) for (const body of bodies) expect(machine.admit(body, sha256Hasher(body)).ok).toBe(true);
      expect(run(bodies)).toEqual(run(batches.map(msgpackBody)));
    });
    fc.assert(property, { seed, numRuns: 200 });
  });

  it('are refused when damaged, or else mean what their MessagePack form means', () => {
    let accepted = 0;
    const property = fc.property(batch.map(compactBody).filter(isCompact), damage, (intact, change) => {
      const body = change(intact);
      const decoded = decodeCommands(body);
      if (!readCommands(body).ok) return;
      accepted++;
      expect(run([body])).toEqual(run([msgpackBody(decoded.ok ? decoded.value : expect.unreachable())]));
    });
    fc.assert(property, { seed, numRuns: 1500 });
    expect(accepted).toBeGreaterThan(100);
  });

  it.each([
    ['an unsafe integer as a safe one', [3, 0x7f, 0, 0, 0, 0, 0, 0, 0]],
    ['a safe integer as a bigint', [4, 0, 0, 0, 0, 0, 0, 0, 1]],
    ['an integer as a float', [5, 0x3f, 0xf0, 0, 0, 0, 0, 0, 0]],
    ['infinity', [5, 0x7f, 0xf0, 0, 0, 0, 0, 0, 0]],
    ['a surrogate', [6, 0, 0, 0, 3, 0xed, 0xa0, 0x80]],
    ['bytes beyond the end', [7, 0xff, 0xff, 0xff, 0xff]],
    ['a list', [8, 0, 0, 0, 0]],
  ])('refuse %s', (_name, cell) => {
    const start = compactBody([upsert({ id: null })]).slice(0, -1);
    expect(readCommands(Uint8Array.of(...start, 0)).ok).toBe(true);
    expect(readCommands(Uint8Array.of(...start, ...cell)).ok).toBe(false);
  });

  it('refuse a column that is named twice, and too many commands', () => {
    const twice = compactBody([upsert({ a: null, b: null })]).map((byte) => (byte === 0x62 ? 0x61 : byte));
    expect(readCommands(twice).ok).toBe(false);
    const full = compactBody(Array(commandsPerRequestMax).fill(upsert({ id: null })));
    expect(readCommands(full).ok).toBe(true);
    expect(readCommands(Uint8Array.of(...full, ...full.slice(-5))).ok).toBe(false);
  });

  it('encode a shape once, and are answered with a byte per command', () => {
    const commands = Array.from({ length: 100 }, (_, id) => upsert({ id }));
    expect(compactBody(commands).length).toBeLessThan(100 * 14);
    expect(applyBody(withTables(), compactBody(commands)).reply.length).toBeLessThan(120);
  });

  it('survive more shapes than the caches hold', () => {
    const commands = Array.from({ length: 500 }, (_, i) => ({
      ...upsert({ [`c${i % 40}`]: i }),
      table: `t${i % 300}`,
    }));
    expect(decodeCommands(compactBody(commands))).toEqual(ok(commands));
  });

  it('share idempotency ids with MessagePack requests', () => {
    const commands = [{ ...upsert({ s: 'é', id: 1, b: Uint8Array.of(1), f: 0.5 }), idempotencyId: 'once' }];
    const { outcomes } = run([msgpackBody(commands), compactBody(commands)]);
    expect(outcomes[1]).toMatchObject(ok([{ ok: true, isReplay: true }]));
  });

  it('are unreadable under protocol version 1, as they are to its releases', () => {
    const body = compactBody([upsert({ id: 1 }), upsert({ id: 2 })]);
    machine.admit(body, sha256Hasher(body));
    const message = 'The request cannot be read: not plain msgpack: it has an extension.';
    expect(decodeOutcomes(applyBody(withTables(), body, 1).reply)).toMatchObject(ok([{ error: { message } }]));
  });

  it('are authorized command by command', () => {
    const grant: Grant = { role: 'write', tenantId: 1, tables: ['t'] };
    const verdict = (body: Uint8Array) =>
      machine.access.authorize(grant, {
        type: 'request',
        request: { session: 1, number: 1, floor: 1, checksum: sha256Hasher(body), body },
      } as ClientMessage);
    const own = upsert({ id: 1 });
    expect(verdict(compactBody([own, own])).allowed).toBe(true);
    for (const other of [
      { ...own, tenantId: 2 },
      { ...own, table: 'u' },
      { type: 'DeleteTenant', tenantId: 1 },
    ]) {
      expect(verdict(compactBody([own, other, own]))).toMatchObject({ allowed: false, commands: [1] });
    }
  });
});

describe('frames of calls', () => {
  const codec = createCodec();
  const hasCompactBody = (frame: Uint8Array): boolean => isCompact(frame.subarray(frameHeaderBytes));
  const sides = [
    ['client', clientMessage, codec.encodeClientFrame, codec.decodeClientFrame],
    ['server', serverMessage, codec.encodeServerFrame, codec.decodeServerFrame],
  ] as const;

  it.each(sides)('of a %s are refused when damaged, or else pass the schema', (kind, message, encode, decode) => {
    const messages = fc.sample<unknown>(message, { seed, numRuns: 1500 }) as never[];
    const calls = fc.constantFrom(...messages.filter((one) => hasCompactBody(encode([one]))));
    const property = fc.property(fc.array(calls, { minLength: 1, maxLength: 3 }), damage, (sent, change) => {
      const frame = encode(sent);
      expect(decode(frame)).toEqual(decode(encode(sent, 1)));
      expect(decode(sealFrame(kind, 1, frame.slice(), crc32)).ok).toBe(false);
      const damaged = Uint8Array.of(...frame.slice(0, frameHeaderBytes), ...change(frame.slice(frameHeaderBytes)));
      const decoded = decode(sealFrame(kind, 2, damaged, crc32));
      if (decoded.ok) expect(decode(encode(decoded.value as never, 1))).toEqual(decoded);
    });
    fc.assert(property, { seed, numRuns: 500 });
  });

  it('enforce the bounds of the schema', () => {
    const ask = (query: number, bytes = 0) =>
      ({
        type: 'query',
        query: { session: 1, query, after: 0, level: { type: 'local' }, body: new Uint8Array(bytes) },
      }) as ClientMessage;
    const isAccepted = (messages: readonly ClientMessage[]): boolean =>
      codec.decodeClientFrame(codec.encodeClientFrame(messages)).ok;
    const most = Array.from({ length: messagesPerFrameMax }, (_, i) => ask(i));
    expect([most, [ask(Number.MAX_SAFE_INTEGER, requestBodyBytesMax)]].map(isAccepted)).toEqual([true, true]);
    for (const messages of [[...most, ask(0)], [ask(-1)], [ask(2 ** 53)], [ask(0, requestBodyBytesMax + 1)]]) {
      expect(isAccepted(messages)).toBe(false);
    }
  });
});
