import {
  type ClientId,
  type Op,
  protocolVersion,
  type SessionNumber,
  sha256Hasher,
  type Timestamp,
} from '@kimberlite/base';
import {
  applyBatch,
  applyCommitted,
  beforeRequest,
  type CommittedCommand,
  type Effect,
  type KernelState,
  type LoggedCommand,
  type Outcome,
  readInternal,
  stateHash,
  validateInVersion,
  withVersion1Wording,
} from '@kimberlite/kernel';
import { type AppliedRequest, systemClient } from '@kimberlite/vsr';
import { decodeCommands, decodeOutcomes, encodeCommands, encodeOutcomes } from '@kimberlite/wire';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { acceptable, rawCommand, seeding } from '../../kernel/test/arbitrary.ts';
import { plainEffect } from '../../kernel/test/plain-effects.ts';
import { createKernelStateMachine } from '../src/index.ts';

// The kernel exports `applyBatch` and `applyCommitted`, and a node applies requests through the adapter. The requests
// here stay within the limits of a request and an op, some of which only the adapter enforces.

interface Sent {
  readonly isSystem: boolean;
  readonly commands: readonly LoggedCommand[];
  /** Whether the request begins a new op. */
  readonly isFirstInOp: boolean;
  /** Whether the replica has admitted it, as a primary has, and so does not decode it again. */
  readonly isAdmitted: boolean;
}

const sent: fc.Arbitrary<Sent> = fc
  .tuple(
    fc.oneof(
      { weight: 6, arbitrary: fc.array(rawCommand, { minLength: 1, maxLength: 8 }) },
      { weight: 1, arbitrary: fc.constantFrom([{ type: 'TimerFired' }], [{ type: 'ContinueWork' }]) },
    ),
    fc.boolean(),
    fc.boolean(),
  )
  .map(([raw, isFirstInOp, isAdmitted]) => {
    // Give an op at most one query, because one rejected query can use up the limit that the adapter has them share.
    const all = acceptable(raw);
    const query = all.findIndex(({ type }) => type === 'Query');
    const commands = all.filter(({ type }, i) => type !== 'Query' || i === query);
    return { isSystem: readInternal(raw[0]).ok, commands, isFirstInOp: isFirstInOp || query >= 0, isAdmitted };
  });

const setUp: Sent = { isSystem: false, commands: acceptable(seeding), isFirstInOp: true, isAdmitted: false };

/** The commands that are valid under this version, as a replica reads them from the log. */
function validIn(version: number, { isSystem, commands }: Sent): LoggedCommand[] {
  const decoded = decodeCommands(encodeCommands(commands));
  if (!decoded.ok) throw new Error(decoded.error.message);
  return decoded.value.flatMap((raw) => {
    const read = isSystem ? readInternal(raw, version) : validateInVersion(raw, version);
    return read.ok ? [read.value] : [];
  });
}

function requestOf(op: number, version: number, isSystem: boolean, commands: readonly LoggedCommand[]): AppliedRequest {
  const body = encodeCommands(commands);
  return {
    op: op as Op,
    timestamp: (op * 1000) as Timestamp,
    client: isSystem ? systemClient : ('1'.repeat(32) as ClientId),
    session: (isSystem ? 0 : 7) as SessionNumber,
    checksum: sha256Hasher(body),
    body,
    version,
  };
}

interface Ran {
  readonly state: KernelState;
  readonly effects: readonly Effect[];
}

const asBatch = (state: KernelState, entries: readonly CommittedCommand[]): Ran => {
  const applied = applyBatch(state, entries);
  return { state: applied.state, effects: applied.effects.flat() };
};

const oneByOne = (state: KernelState, entries: readonly CommittedCommand[]): Ran =>
  entries.reduce<Ran>(
    (before, entry) => {
      const applied = applyCommitted(before.state, entry);
      return { state: applied.state, effects: [...before.effects, ...applied.effects] };
    },
    { state, effects: [] },
  );

const seen = (state: KernelState, effects: readonly Effect[], reply: Uint8Array) => ({
  hash: stateHash(state),
  position: state.position,
  effects: effects.map(plainEffect),
  outcomes: decodeOutcomes(reply),
});

/** Turns the NotifyClient effects into the reply that a node sends in their place. */
function seenOf({ state, effects }: Ran, version: number): ReturnType<typeof seen> {
  const outcomes: Outcome[] = effects.flatMap((effect) => (effect.type === 'NotifyClient' ? [effect.outcome] : []));
  const others = effects.filter(({ type }) => type !== 'NotifyClient');
  return seen(state, others, encodeOutcomes(version === 1 ? outcomes.map(withVersion1Wording) : outcomes, false));
}

const versions = Array.from({ length: protocolVersion }, (_, i) => i + 1);

test.each(versions)('under protocol %i, the exports give the state, outcomes and effects of a node', (version) => {
  const reached = new Set<string>();
  const property = fc.property(fc.array(sent, { minLength: 5, maxLength: 15 }), (requests) => {
    const machine = createKernelStateMachine();
    const sides = [asBatch, oneByOne].map((run) => ({ run, state: machine.initial() }));
    let [state, op] = [machine.initial(), 0];
    for (const each of [setUp, ...requests]) {
      if (each.isFirstInOp) op += 1;
      const commands = validIn(version, each);
      const request = requestOf(op, version, each.isSystem, commands);
      if (each.isAdmitted && !each.isSystem) expect(machine.admit(request.body, request.checksum).ok).toBe(true);
      const { timestamp, session } = request;
      const first = state.position + 1;
      const entries = commands.map((command, i) => ({ position: first + i, op, timestamp, session, command, version }));
      const applied = machine.apply(state, request);
      state = applied.state;
      const ofNode = seen(state, applied.effects, applied.reply);
      for (const side of sides) {
        const ran = side.run(beforeRequest(side.state), entries);
        expect(seenOf(ran, version), side.run.name).toEqual(ofNode);
        side.state = ran.state;
      }
      for (const { type } of applied.effects) reached.add(type);
      for (const { ok } of ofNode.outcomes.ok ? ofNode.outcomes.value : []) reached.add(ok ? 'success' : 'rejection');
    }
  });
  fc.assert(property, { seed: version, numRuns: 10 });
  expect([...reached]).toEqual(expect.arrayContaining(['success', 'rejection', 'WriteToLog']));
});
