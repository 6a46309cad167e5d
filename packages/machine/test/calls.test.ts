import { commandsPerRequestMax } from '@kimberlite/base';
import { decodeOutcomes, encodeCommands, joinCommands, packStable, unpack } from '@kimberlite/wire';
import { machineCallEncoder } from '@kimberlite/wire/client';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { defineMachine, z } from '../src/index.ts';
import { inputOf, readCalls } from '../src/runtime/calls.ts';
import { callBody, TestReplica, unwrap } from './replica.ts';

const text = fc.oneof(
  fc.constantFrom('a', 'b', '\uFEFFa', ...[31, 32, 255, 256].map((length) => 'x'.repeat(length))),
  fc.string({ unit: 'binary', minLength: 1 }),
);
const callList = fc.array(fc.tuple(text, text, text), { maxLength: 20, size: 'max' }).map((list) => list.map(callOf));

function callOf([name, input, caller]: readonly string[]): object {
  return { type: 'Call', name, input, caller };
}

const read = (body: Uint8Array): unknown =>
  readCalls(body)?.map((call) => callOf([call.name, inputOf(call), call.caller])) ?? null;

test('calls are read as either MessagePack writer wrote them', () => {
  const long = [callOf(['a', 'é'.repeat(40_000), 'b'])];
  const property = fc.property(callList, (calls) => {
    expect(read(packStable(calls))).toEqual(calls);
    expect(read(encodeCommands(calls as never))).toEqual(calls);
  });
  fc.assert(property, { seed: 1, examples: [[long]] });
});

test('a damaged request is refused, or read as the general reader reads it', () => {
  const calls = [callBody('add', { by: 1 }), callBody('add', 2), callBody('é', 'x'.repeat(40), 'bob')];
  const body = packStable(calls);
  for (let at = 0; at < body.length; at++) {
    expect(readCalls(body.subarray(0, at))).toBeNull();
    for (let bit = 0; bit < 8; bit++) {
      const damaged = body.map((byte, i) => (i === at ? byte ^ (1 << bit) : byte));
      const general = unpack(damaged);
      if (readCalls(damaged) === null) continue;
      if (general.ok) expect(read(damaged)).toEqual(unwrap(general));
      else expect(() => read(damaged)).toThrow('the input is not UTF-8');
    }
  }
  expect(readCalls(Uint8Array.of(...body, 0))).toBeNull();
  expect(readCalls(packStable([callBody('add', 1, '')]))).toBeNull();
  expect(readCalls(packStable(Array(commandsPerRequestMax + 1).fill(calls[0])))).toBeNull();
});

test("the client's encoder writes calls of any length", () => {
  const property = fc.property(text, text, text, (name, input, caller) => {
    const inputs = [input, input.repeat(300)];
    const body = joinCommands(inputs.map(machineCallEncoder(name, caller)));
    const calls = inputs.map((each) => callOf([name, each, caller]));
    expect([read(body), unwrap(unpack(body))]).toEqual([calls, calls]);
  });
  fc.assert(property, { seed: 1 });
});

test('results are the same with and without a rejection in their request', () => {
  const echo = defineMachine({
    name: 'echo',
    version: 1,
    initial: () => 0,
    commands: { echo: z.object({ result: z.json().optional(), error: z.json().optional() }) },
    apply: (state, { result, error }) => (error === undefined ? { state, result } : { error }),
  });
  const inputs = [{}, { result: '!\n' }, { error: ['\n'] }, { result: null }, { error: null }, {}];
  const outcomesWith = (...more: object[]) => {
    const { reply } = new TestReplica(echo).propose().send(...inputs.map((input) => callBody('echo', input)), ...more);
    return unwrap(decodeOutcomes(reply));
  };
  expect(outcomesWith(callBody('unknown', {}))).toEqual([...outcomesWith(), expect.objectContaining({ ok: false })]);
});
