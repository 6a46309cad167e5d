import { commandsPerRequestMax } from '@kimberlite/base';
import type { CallParts } from '@kimberlite/language/mutations';
import { changedRows, readLoggedCall, readRun, writeLoggedCall, writeRun } from '@kimberlite/language/mutations';
import type { LoggedCall, LoggedMutation } from '@kimberlite/language/commands';
import { PackedWriter, VarintReader } from '@kimberlite/language/packed';
import { plainCommand } from '@kimberlite/language/shapes';
import { compactMarker } from './marker.ts';

// From protocol version 4, the primary logs a request whose mutations it has run as:
//   `compactMarker` · `expandedTag` · length u32 · an ordinary body with the other commands · an item for each command
// An item is one of `itemTags`, and then a run for `guarded` or a whole call for the last two. Replicas trust the runs,
// so admission must never read this form. To `decodeBody` it is a malformed compact body.

const expandedTag = 0xfe;
const headerBytes = 6;
/**
 * The kinds of item. `other` stands for the next command of the ordinary body. So does `guarded`, which adds a guard:
 * it identifies the state that the mutation ran on. `call` and `chainedCall` hold a whole call with its changes.
 */
const itemTags = { other: 0, guarded: 1, call: 2, chainedCall: 3 } as const;

/**
 * The most bytes that a guard adds to a command. A guard holds the position and the hash of the state that a mutation
 * ran on.
 */
export const guardBytesMax = 25;

export const isExpandedBody = (body: Uint8Array): boolean => body[0] === compactMarker && body[1] === expandedTag;

/** Builds one body after another. */
export class ExpandedBodyWriter {
  /** Whether any mutation's run has been added. If not, the caller can log the ordinary body alone. */
  private hasRuns = false;
  private readonly items = new PackedWriter();

  begin(): void {
    this.items.reset();
    this.hasRuns = false;
  }

  /**
   * Adds an item for the next command of the ordinary body. With `run`, the item also records the state that the
   * mutation ran on, which replicas check before they apply the command.
   */
  addOther(run?: LoggedMutation): void {
    this.items.u8(run === undefined ? itemTags.other : itemTags.guarded);
    if (run === undefined) return;
    writeRun(this.items, { position: run.position, digest: run.digest, changes: null });
    this.hasRuns = true;
  }

  /** Returns the bytes that the call takes. If they exceed `bytesMax`, it is not added. */
  addCall(call: CallParts, isChained: boolean, bytesMax: number): number {
    const { items } = this;
    const from = items.length;
    items.u8(isChained ? itemTags.chainedCall : itemTags.call);
    writeLoggedCall(items, call);
    const bytes = items.length - from;
    if (bytes > bytesMax) items.length = from;
    else this.hasRuns = true;
    return bytes;
  }

  finish(ordinary: Uint8Array): Uint8Array {
    if (!this.hasRuns) return ordinary;
    const { items } = this;
    const { length } = ordinary;
    const body = new Uint8Array(headerBytes + length + items.length);
    body.set([compactMarker, expandedTag, length >>> 24, length >>> 16, length >>> 8, length]);
    body.set(ordinary, headerBytes);
    body.set(items.bytes.subarray(0, items.length), headerBytes + length);
    return body;
  }
}

export interface ExpandedItem {
  /** The logged mutation call. Undefined if the item stands for the next command of the ordinary body. */
  readonly call: LoggedCall | undefined;
  readonly isChained: boolean;
  readonly guard: LoggedMutation | undefined;
  /** Its offset in the body. */
  readonly at: number;
}

export interface ExpandedBody {
  readonly ordinary: Uint8Array;
  readonly items: readonly ExpandedItem[];
}

/** Null if the body is malformed. Deterministic, and never throws. */
export function readExpandedBody(body: Uint8Array): ExpandedBody | null {
  const reader = VarintReader.of(body, 2);
  const ordinary = body.subarray(reader.take(reader.u32()), reader.at);
  const items: ExpandedItem[] = [];
  while (!reader.isDone) {
    const { at } = reader;
    const tag = reader.u8();
    if (tag > itemTags.chainedCall || items.length === commandsPerRequestMax) return null;
    const guard = tag === itemTags.guarded ? readRun(reader) : undefined;
    const call = tag >= itemTags.call ? readLoggedCall(reader) : undefined;
    items.push({ call, isChained: tag === itemTags.chainedCall, guard, at });
  }
  return reader.failed ? null : { ordinary, items };
}

/** A body with only the first `count` commands. Null if it has at most that many, or is malformed. */
export function cutExpandedBody(body: Uint8Array, count: number): Uint8Array | null {
  const next = readExpandedBody(body)?.items[count];
  return next === undefined ? null : body.subarray(0, next.at);
}

/**
 * A call as plain data: a transaction with the types of its writes, and the number of rows that it has changed in each
 * table.
 */
export function describeCall({ run: { changes }, ...call }: LoggedCall): object {
  const commands = changes?.parts.map(({ type }) => ({ type, tenantId: call.tenantId })) ?? [];
  return { ...plainCommand(call), commands, changed: changes === null ? [] : changedRows(changes) };
}
