import { assert, unreachable } from '@kimberlite/base';
import type { ClientCommand } from '../command.ts';
import { Digest } from './digest.ts';
import type { Draft } from './draft.ts';
import { digestEntity, outcomePlain, part } from './entry-digest.ts';
import { addOutcome, findOutcome, forgetOldest } from './idempotency-window.ts';
import { intKey, tenantKey } from '../values/key.ts';
import { idempotencyAgeMaxUs, idempotencyWindowMax } from '../limits.ts';
import type { Outcome } from '../outcome.ts';
import { PackedReader, type Plain, type PlainRecord, scratch, zeroDigest } from '../codec/packed.ts';
import type { RememberedOutcome, ToldOutcome } from './state.ts';
import { restoreOutcome, type StoredOutcome } from '../rejections/stored-rejection.ts';
import { rowOfFields } from '../values/packed-fields.ts';
import type { Lanes } from '../values/value.ts';

// A window per tenant, so that nobody evicts another's outcomes. The kernel page says LRU; but a hit must
// not change state, so the order is by first use, which is by position.

/** The tenant whose window remembers the command; 0 for what concerns the cluster or outlives its tenant. */
export function windowTenant(command: ClientCommand): number {
  switch (command.type) {
    // First what comes by the hundred: the others are compared with every name on the way to theirs.
    case 'Insert':
    case 'Update':
    case 'Upsert':
    case 'Delete':
      return command.tenantId;
    case 'CreateTenant':
    case 'DeleteTenant':
    case 'Checkpoint':
    case 'Compact':
    case 'SetBudget':
    case 'SetQuota':
    case 'RevokeTokens':
      return 0;
    case 'Query':
      return command.query.tenantId;
    default:
      return command.tenantId;
  }
}

/**
 * Whether a command with an idempotency id has to leave room for its outcome. Outcomes are state: without this,
 * commands that themselves add nothing would fill it past its budget. What makes room always goes on.
 */
export function needsRoomForOutcome(command: ClientCommand): boolean {
  switch (command.type) {
    case 'Insert':
    case 'Update':
    case 'Upsert':
    case 'CreateTenant':
    case 'CreateTable':
    case 'AlterTable':
    case 'CreateIndex':
    case 'CreateProjection':
      return true;
    case 'Transaction':
      return command.commands.some(needsRoomForOutcome);
    case 'Delete':
    case 'DeleteTenant':
    case 'DropTable':
    case 'DropIndex':
    case 'DropProjection':
    case 'SetBudget':
    case 'SetQuota':
    case 'SetRetention':
    case 'RevokeTokens':
    case 'Checkpoint':
    case 'Compact':
    case 'Query':
      return false;
    default:
      return unreachable(command);
  }
}

function withRows(command: ClientCommand): ClientCommand {
  if (command.type === 'Transaction') return { ...command, commands: command.commands.map(withRows) } as ClientCommand;
  if ('row' in command) return { ...command, row: rowOfFields(command.row) };
  if ('set' in command) return { ...command, key: rowOfFields(command.key), set: rowOfFields(command.set) };
  return 'key' in command ? { ...command, key: rowOfFields(command.key) } : command;
}

const hashed = new Digest();

/** Identifies a command by its canonical form, without the idempotency id itself. */
export function commandHash(command: ClientCommand): string {
  assert(command.type !== 'Query', 'a query takes no idempotency id');
  // A command is plain data by its definition; only its interfaces do not say so to the compiler.
  scratch.reset().record(withRows(command) as unknown as PlainRecord, 0, 'idempotencyId');
  scratch.hash(hashed, zeroDigest);
  return hashed.hex();
}

/** The outcome remembered for an id, unless it is too old. */
export function recall(draft: Draft, tenantId: number, id: string, timestamp: number): RememberedOutcome | undefined {
  const window = draft.idempotency.get(tenantKey(tenantId));
  const found = window && findOutcome(window, id);
  if (found === undefined) return undefined;
  assert(found.timestamp <= timestamp, 'a stored outcome is not newer than the current op');
  return timestamp - found.timestamp > idempotencyAgeMaxUs ? undefined : found;
}

/**
 * An outcome as it comes out of a checkpoint, members in order and texts without halves of a character. What is told again
 * is told so by every replica: the sessions keep it, so which of them have been restarted since must not show in it.
 */
export function asReadBack(outcome: StoredOutcome): Outcome {
  // Plain data by its definition; only its interfaces do not say so to the compiler.
  scratch.reset().plain(outcome as unknown as Plain);
  return restoreOutcome(new PackedReader(scratch.take()).plain() as unknown as StoredOutcome);
}

const outcomeKey = (tenantId: number, position: number): string => tenantKey(tenantId) + intKey(position);

/** Hashes a remembered outcome into `out`. Gives the bytes it counts for. */
export function digestOutcome(out: Digest, tenantId: number, remembered: ToldOutcome): number {
  return digestEntity(out, part.outcome, outcomeKey(tenantId, remembered.position), outcomePlain(remembered));
}

/** With the bytes it counts for and its hash, so that to forget it is not to hash it again. */
export function hashedOutcome(told: ToldOutcome, bytes: number, { a, b, c, d }: Lanes): RememberedOutcome {
  const { idempotencyId, position, timestamp, commandHash, outcome } = told;
  return { idempotencyId, position, timestamp, commandHash, outcome, bytes, a, b, c, d };
}

/** Remembers the outcome of the command just applied. */
export function remember(draft: Draft, tenantId: number, id: string, hash: string, outcome: StoredOutcome): void {
  const window = draft.ownWindow(tenantId);
  const { position, timestamp } = draft;
  const told = { idempotencyId: id, position, timestamp, commandHash: hash, outcome };
  const bytesBefore = window.usedBytes;
  draft.digest.subtract(window.digest);
  addOutcome(window, hashedOutcome(told, digestOutcome(hashed, tenantId, told), hashed));
  forgetOldest(window, timestamp);
  draft.digest.add(window.digest);
  draft.count(0, window.usedBytes - bytesBefore);
  assert(window.size <= idempotencyWindowMax, 'a window is bounded');
}
