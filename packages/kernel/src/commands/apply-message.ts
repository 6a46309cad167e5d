import { utf8Length } from '@kimberlite/base';
import { storeChange } from '../changes/record-change.ts';
import type { Publish, Send } from '../command.ts';
import type { KernelError } from '../error.ts';
import { messageBytesMax } from '../limits.ts';
import { messageTooLarge } from '../rejections/reject-delivery.ts';
import { tenantNotFound } from '../rejections/reject-schema.ts';
import { zeroDigest } from '../state/digest.ts';
import type { Draft } from '../state/draft.ts';
import { rowSeed } from '../state/entry-digest.ts';
import { messageColumns, messagesTable } from '../state/internal-tables.ts';
import { RowRecord } from '../state/row-record.ts';
import { canonicalJson } from '../values/canonical-json.ts';

const record = new RowRecord();

/** Appends a message to the tenant's change log. The effect wakes its readers, which read it from there. */
export function applyMessage(draft: Draft, command: Publish | Send): KernelError | undefined {
  const { tenantId } = command;
  const { position } = draft;
  if (draft.tenant(tenantId) === undefined) return tenantNotFound(tenantId);
  const message = canonicalJson(command.message);
  const bytes = utf8Length(message);
  if (bytes > messageBytesMax) return messageTooLarge(bytes, messageBytesMax);
  const writer = record.begin(position, undefined);
  writer.cell(command.type === 'Publish' ? command.topic : null);
  writer.cell(command.type === 'Send' ? command.inbox : null);
  writer.cell(message);
  const after = record.seal(rowSeed(tenantId, messagesTable), '');
  storeChange(
    draft,
    { tenantId, name: messagesTable, columns: messageColumns },
    { key: '', before: null, after, beforeHash: zeroDigest, afterHash: record.hash },
    command.type === 'Publish'
      ? { type: 'BroadcastMessage', topic: `changes/${tenantId}`, position }
      : { type: 'SendMessage', tenantId, session: 0, inbox: command.inbox, position, notice: 'DirectMessage', message },
  );
  return undefined;
}
