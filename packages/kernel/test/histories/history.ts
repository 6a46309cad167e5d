import { inspect } from 'node:util';
import { protocolVersion } from '@kimberlite/base';
import fc from 'fast-check';
import {
  applyBatch,
  type CommittedCommand,
  initialState,
  type KernelState,
  keyBytesMax,
  workRowsMax,
  validate,
  validateInVersion,
} from '../../src/index.ts';
import { acceptable, committed } from '../arbitrary.ts';
import { type AnyCommand, someCommand } from './commands.ts';
import { Draw } from './draw.ts';
import { tenantId } from './tables.ts';
import { oddValue } from './values.ts';

const opIntervalUs = 700;

/** The log entries that would follow this state. Commands that `validate` rejects are left out. */
const entriesFor = (state: KernelState, commands: readonly AnyCommand[]): readonly CommittedCommand[] =>
  committed(state, acceptable(commands)).map((entry) => ({ ...entry, timestamp: state.timestamp + opIntervalUs }));

export const applied = (state: KernelState, ...commands: readonly AnyCommand[]): KernelState =>
  applyBatch(state, entriesFor(state, commands)).state;

/** The state after all builds of indexes and projections have ended. */
export function settled(state: KernelState): KernelState {
  let now = state;
  while (now.work.size > 0) now = applied(now, { type: 'ContinueWork' });
  return now;
}

/** Consecutive states. A history starts from the last. */
export type Way = readonly KernelState[];

/** A sequence of commands, each drawn for the state that it is applied to. */
export class History {
  readonly seed: number;
  readonly start: KernelState;
  /** The states up to and including the start, then the state after each entry. */
  readonly states: KernelState[];
  readonly entries: CommittedCommand[] = [];
  /** What the last command threw, which is a bug. The check rethrows it, so that the failure shows the commands. */
  readonly thrown: unknown;

  /** Unless `version` fixes it, half of the histories move to later protocol versions, one by one or at once. */
  constructor(way: Way, seed: number, length: number, version?: number) {
    this.seed = seed;
    this.states = [...way];
    this.start = this.last;
    const draw = new Draw(seed);
    const upgradeAt = version === undefined && seed % 2 === 0 ? (seed >> 1) % 30 : Number.POSITIVE_INFINITY;
    const commandsPerVersion = seed % 4 === 0 ? 0 : 20;
    const versionAt = (i: number): number =>
      i < upgradeAt ? 1 : Math.min(protocolVersion, 1 + Math.ceil((i + 1 - upgradeAt) / commandsPerVersion));
    try {
      for (let i = 0; i < length; i++) {
        const command = someCommand(draw, this.last);
        // A log rejects a command of a later version before it reaches the kernel.
        if (version !== undefined && validate(command).ok && !validateInVersion(command, version).ok) continue;
        this.goOn(command, version ?? versionAt(i));
      }
    } catch (error) {
      this.thrown = error;
    }
  }

  get last(): KernelState {
    return this.states[this.states.length - 1] as KernelState;
  }

  private goOn(command: AnyCommand, version: number): void {
    const entries = entriesFor(this.last, [command]).map((entry) => ({ ...entry, version }));
    if (entries.length === 0) return;
    this.entries.push(...entries);
    this.states.push(applyBatch(this.last, entries).state);
  }

  /** How fast-check prints a failing history. */
  [fc.toStringMethod](): string {
    const commands = this.entries.map(({ command }) => command);
    return inspect(commands, { depth: null, breakLength: 160, maxArrayLength: null, maxStringLength: 40 });
  }
}

/** A failing history shrinks only to its prefixes, because each command depends on those before it. */
export const histories = (way: Way, lengthMax: number): fc.Arbitrary<History> =>
  fc
    .tuple(fc.noShrink(fc.nat()), fc.noBias(fc.integer({ min: 1, max: lengthMax })))
    .map(([seed, length]) => new History(way, seed, length));

const newTenant = (): KernelState => applied(initialState(), { type: 'CreateTenant', tenantId, name: 'one' });

export const emptyStart = (): Way => [newTenant()];

/**
 * A table too large for an index or projection to be built at once. Its last row has a value in `c3` that both reject.
 * The changes of the first half of the rows have been trimmed.
 */
export function largeStart(): Way {
  const draw = new Draw(0);
  const at = { tenantId, table: 'a' } as const;
  const columns = { id: 'int', c0: 'int?', c1: 'text?', c2: { type: 'float', default: 1 }, c3: 'bytes?' } as const;
  const count = workRowsMax + 300;
  const inserts = Array.from({ length: count }, (_, i): AnyCommand => {
    const c3 = i === count - 1 ? new Uint8Array(keyBytesMax) : null;
    const row = { id: i * 2, c0: i, c1: draw.oneOf([null, 'a', 'b', 'ü']), c2: oddValue(draw, 'float'), c3 };
    return { type: 'Insert', ...at, row };
  });
  const created = applied(newTenant(), { type: 'CreateTable', ...at, columns, primaryKey: ['id'] });
  const half = applied(created, ...inserts.slice(0, count / 2));
  const forgetful = applied(half, { type: 'SetRetention', tenantId, retainBytes: 200_000 });
  return [created, half, applied(forgetful, ...inserts.slice(count / 2))];
}
