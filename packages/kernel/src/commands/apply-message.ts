import { storeChange } from '../changes/record-change.ts';
import type { Publish, Send } from '../command.ts';
import type { KernelError } from '../error.ts';
import { messageBytesMax } from '../limits.ts';
import { messageTooLarge } from '../rejections/reject-delivery.ts';
import { tenantNotFound } from '../rejections/reject-schema.ts';
import { Digest, zeroDigest } from '../state/digest.ts';
import type { Draft } from '../state/draft.ts';
import { rowSeed } from '../state/entry-digest.ts';
import { messageColumns, messagesTable } from '../state/internal-tables.ts';
import { RowRecord } from '../state/row-record.ts';
import type { PackedFields } from '../values/packed-fields.ts';
import { writeJsonCell } from '../values/packed-json.ts';
import { readCell } from '../values/row-view.ts';

const record = new RowRecord();
/** The seed of the hashes of the latest tenant's messages. */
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
  if (seeded.tenantId !== tenantId) seeded = { tenantId, seed: rowSeed(tenantId, messagesTable) };
  const after = record.seal(seeded.seed, '');
  storeChange(
    draft,
    { tenantId, name: messagesTable, columns: messageColumns },
    { key: '', before: null, after, beforeHash: zeroDigest, afterHash: record.hash },
    command.type === 'Publish'
      ? { type: 'BroadcastMessage', topic: `changes/${tenantId}`, position }
      : {
          type: 'SendMessage',
          tenantId,
          session: 0,
          inbox: command.inbox,
          position,
          notice: 'DirectMessage',
          message: readCell(writer, at) as string,
        },
  );
  return undefined;
}
