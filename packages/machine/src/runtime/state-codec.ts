import {
  concatBytes,
  decodeUtf8,
  encodeUtf8,
  err,
  FixedReader,
  FixedWriter,
  isNatural,
  ok,
  type Result,
} from '@kimberlite/base';
import type { KernelState } from '@kimberlite/kernel';
import type { StateDecoder } from '@kimberlite/vsr';
import type { AnyMachine } from '../definition.ts';
import { Entries } from './entries.ts';
import { decodeHeld, encodeHeld, hashHeld, type HeldState, wasMutated } from './held-state.ts';
import { describeThrown, type MachineState, type Program, requireVersion, WrongMachineError } from './machine-state.ts';
import { digestText } from './plain-data.ts';

// A state is a list of records, each a kind (u8), a length (u32) and that many bytes. The table kernel's encoding
// follows the last.

const kinds = { head: 0xb1, state: 0xb2, timers: 0xb3, history: 0xb4, end: 0xb5 } as const;
const recordHeaderBytes = 5;

/** Characters of entries after which a record ends, so that encoding and decoding proceed in slices. */
const recordLengthMax = 65_536;

function* record(kind: number, bytes: Uint8Array): Generator<Uint8Array> {
  yield new FixedWriter(recordHeaderBytes).u8(kind).u32(bytes.length).bytes;
  if (bytes.length > 0) yield bytes;
}

const jsonRecord = (kind: number, value: unknown): Iterable<Uint8Array> =>
  record(kind, encodeUtf8(JSON.stringify(value)));

function* entryRecords(kind: number, entries: Entries): Generator<Uint8Array> {
  let batch: unknown[] = [];
  let length = 0;
  for (const entry of entries.range('')) {
    batch.push(entry);
    length += entry[0].length + entry[1].length;
    if (length < recordLengthMax) continue;
    yield* jsonRecord(kind, batch);
    [batch, length] = [[], 0];
  }
  if (batch.length > 0) yield* jsonRecord(kind, batch);
}

const headOf = ({ installed, failedVersion, history }: MachineState): unknown => [
  installed?.machine.name ?? '',
  installed?.machine.version ?? 0,
  failedVersion,
  history.oldest,
];

export function* encodeState(state: MachineState, kernel: Iterable<Uint8Array>): Generator<Uint8Array> {
  yield* jsonRecord(kinds.head, headOf(state));
  if (state.installed !== null) yield* record(kinds.state, encodeHeld(state.installed.held));
  yield* entryRecords(kinds.timers, state.timers);
  yield* entryRecords(kinds.history, state.history.entries);
  yield* record(kinds.end, new Uint8Array(0));
  yield* kernel;
}

export function hashState(state: MachineState, kernelHash: string): string {
  const { installed, timers, history } = state;
  const parts = [
    headOf(state),
    installed && hashHeld(installed.held),
    timers.hash(),
    history.entries.hash(),
    kernelHash,
  ];
  return digestText(JSON.stringify(parts)).hex();
}

const jsonOf = (bytes: Uint8Array): unknown => JSON.parse(decodeUtf8(bytes) ?? '');

function withEntries(before: Entries, bytes: Uint8Array): Entries {
  let entries = before;
  for (const [key, value] of jsonOf(bytes) as Iterable<readonly unknown[]>) {
    if (typeof key !== 'string' || typeof value !== 'string') throw new TypeError('an entry is malformed');
    entries = entries.add(key, value);
  }
  return entries;
}

/**
 * Decodes the state of a checkpoint, and checks that it encodes to the same bytes. The checksums have been verified, so
 * a difference means that another codec wrote them.
 */
function heldFrom({ guard }: Program, machine: AnyMachine, bytes: Uint8Array): HeldState {
  if (machine.codec === undefined) return decodeHeld(machine, bytes);
  let problem = 'it encodes the decoded state differently';
  try {
    // Refuse only what the first protocol version does, because any version may have written the checkpoint.
    const held = guard(() => decodeHeld(machine, bytes), 1);
    if (!guard(() => wasMutated(machine, held), 1)) return held;
  } catch (error) {
    problem = describeThrown(error, 'message');
  }
  throw new WrongMachineError(
    `the codec of version ${machine.version} of machine "${machine.name}" does not restore the checkpoint (${problem}); ` +
      'use the previous codec again, and change it in a higher version with upgrade.from',
  );
}

/**
 * Decodes a checkpointed state. Damaged bytes give an error result. Intact data of another machine or version throws
 * instead, so that the replica does not mistake it for damage and try to repair it.
 */
export class MachineDecoder implements StateDecoder<MachineState> {
  private readonly program: Program;
  private readonly kernel: StateDecoder<KernelState>;
  private state: MachineState;
  private version: { readonly name: string; readonly version: number } | null = null;
  private pieces: Uint8Array[] = [];
  private bufferedBytes = 0;
  /** The kind of the record whose body is being read, or null while the next record's header is being read. */
  private kind: number | null = null;
  private awaitedBytes = recordHeaderBytes;
  private hasEnded = false;
  private error: string | null = null;

  constructor(program: Program, initial: MachineState, kernel: StateDecoder<KernelState>) {
    this.program = program;
    this.state = initial;
    this.kernel = kernel;
  }

  readonly push = (bytes: Uint8Array): Result<void, string> => {
    let rest = bytes;
    while (!this.hasEnded && this.error === null) {
      const piece = new Uint8Array(rest.subarray(0, this.awaitedBytes - this.bufferedBytes));
      rest = rest.subarray(piece.length);
      this.pieces.push(piece);
      this.bufferedBytes += piece.length;
      if (this.bufferedBytes < this.awaitedBytes) return ok(undefined);
      this.take(concatBytes(this.pieces));
    }
    return this.error === null ? this.kernel.push(rest) : err(this.error);
  };

  readonly finish = (): Result<MachineState, string> => {
    if (this.error !== null || !this.hasEnded) return err(this.error ?? "the machine's state is truncated");
    const kernel = this.kernel.finish();
    return kernel.ok ? ok({ ...this.state, kernel: kernel.value }) : kernel;
  };

  private take(bytes: Uint8Array): void {
    const { kind } = this;
    [this.pieces, this.bufferedBytes, this.kind, this.awaitedBytes] = [[], 0, null, recordHeaderBytes];
    if (kind === null) {
      const reader = new FixedReader(bytes);
      [this.kind, this.awaitedBytes] = [reader.u8(), reader.u32()];
      if ((this.version === null) !== (this.kind === kinds.head)) this.error = 'the state is not that of a machine';
      return;
    }
    try {
      this.state = this.withRecord(this.state, kind, bytes);
    } catch (error) {
      if (error instanceof WrongMachineError) throw error;
      this.error = `the machine's state cannot be decoded: ${describeThrown(error, 'message')}`;
    }
  }

  private withRecord(state: MachineState, kind: number, bytes: Uint8Array): MachineState {
    switch (kind) {
      case kinds.head: {
        const [name, version, failedVersion, oldest] = jsonOf(bytes) as readonly unknown[];
        if (typeof name !== 'string' || !isNatural(version) || !isNatural(failedVersion) || !isNatural(oldest)) break;
        this.version = { name, version };
        return { ...state, failedVersion, history: { entries: Entries.empty(), oldest } };
      }
      case kinds.state: {
        if (this.version === null) break;
        const machine = requireVersion(this.program, this.version.name, this.version.version);
        return { ...state, installed: { machine, held: heldFrom(this.program, machine, bytes) } };
      }
      case kinds.timers:
        return { ...state, timers: withEntries(state.timers, bytes) };
      case kinds.history:
        return { ...state, history: { ...state.history, entries: withEntries(state.history.entries, bytes) } };
      case kinds.end:
        this.hasEnded = true;
        return state;
    }
    throw new TypeError(`a record of kind ${kind} is malformed`);
  }
}
