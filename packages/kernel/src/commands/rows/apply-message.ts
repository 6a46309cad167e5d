import { type KernelError, messageBytesMax, type Publish, type Send } from '@kimberlite/language';
import { messagesTable } from '@kimberlite/language/mutations';
import { Digest, type PackedFields, type RowView, writeJsonCell, zeroDigest } from '@kimberlite/language/packed';
import type { Draft } from '../../draft/draft.ts';
import { messageTooLarge } from '../../rejections/reject-delivery.ts';
import { tenantNotFound } from '../../rejections/reject-schema.ts';
import { rowSeed } from '../../rows/entry-hash.ts';
import { messageColumns } from '../../rows/internal-tables.ts';
import { RowRecord } from '../../rows/row-record.ts';
import { storeChange } from './record-change.ts';

const record = new RowRecord();
/** Caches the seed for hashing messages, for the tenant that most recently sent one. */
let seeded = { tenantId: 0, seed: new Digest() };

/** Appends a message to the tenant's change log. The effect wakes its readers, which read it from there. */
export function applyMessage(
  draft: Draft,
  command: Publish<PackedFields> | Send<PackedFields>,
): KernelError | undefined {
  const { tenantId } = command;
  const { position } = draft;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const writer = record.begin(position, undefined);
  writer.cell(command.type === 'Publish' ? command.topic : null);
  writer.cell(command.type === 'Send' ? command.inbox : null);
  const at = writer.length;
  writeJsonCell(writer, command.message, command.message.from);
  const bytes = writer.data.getInt32(at + 1);
  if (bytes > messageBytesMax) return messageTooLarge(bytes, messageBytesMax);
  storeMessage(draft, tenantId, record.seal(messageSeed(tenantId), ''), record.hash);
  return undefined;
}

export function messageSeed(tenantId: number): Digest {
  if (seeded.tenantId !== tenantId) seeded = { tenantId, seed: rowSeed(tenantId, messagesTable) };
  return seeded.seed;
}

/**
 * Adds a message to the tenant's history. `after` is a finished row with the columns `topic`, `inbox` and `message`.
 */
export function storeMessage(draft: Draft, tenantId: number, after: RowView, afterHash: Digest): void {
  const { position } = draft;
  const inbox = after.cell(1);
  draft.context.mutationWriter?.put(messagesTable, '', after, null);
  storeChange(
    draft,
    { tenantId, name: messagesTable, columns: messageColumns },
    { key: '', before: null, after, beforeHash: zeroDigest, afterHash },
    typeof inbox !== 'string'
      ? { type: 'BroadcastMessage', topic: `changes/${tenantId}`, position }
      : {
          type: 'SendMessage',
          tenantId,
          session: 0,
          inbox,
          position,
          notice: 'DirectMessage',
          message: after.cell(2) as string,
        },
  );
}
