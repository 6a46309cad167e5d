import { encodeUtf8 } from '@kimberlite/base';
import { validate } from '@kimberlite/kernel';
import { secretOf } from '../workloads/erasures.ts';
import type { Checker, Fail, World } from './checker.ts';
import { indexOfBytes } from './durable-bytes.ts';
import type { Ledger } from './ledger.ts';

/** Once a replica reports an erasure, its files hold no value of a tenant that was deleted up to that op. */
export function erasure(world: World, ledger: Ledger, fail: Fail): Checker {
  const deletions: { readonly op: number; readonly tenantId: number }[] = [];
  /** By replica: the op up to which it last reported that deleted data was erased. */
  const checked: number[] = [];
  ledger.onEntry(({ commands, request }) => {
    for (const command of commands.map(validate)) {
      if (command.ok && command.value.type === 'DeleteTenant')
        deletions.push({ op: request.op, tenantId: command.value.tenantId });
    }
  });
  return {
    name: 'erasure',
    journaled: (replica, { message, fields }) => {
      if (message !== 'erasure complete') return;
      const erased = Number(fields['op']);
      const due = deletions.filter(({ op }) => op > (checked[replica] ?? 0) && op <= erased);
      checked[replica] = erased;
      const storage = world.storage(replica);
      for (const [file, bytes] of due.length === 0 ? [] : storage.snapshot()) {
        for (const { tenantId } of due) {
          const at = indexOfBytes(bytes, encodeUtf8(secretOf(tenantId)), 0);
          // Ignore a match in damaged bytes. A misdirected write can leave a copy anywhere, until the scrubber finds
          // it.
          if (at < 0 || storage.isDamaged(file, at, 1)) continue;
          fail('erasure', `replica ${replica} erased up to op ${erased}, but ${file} holds data of tenant ${tenantId}`);
        }
      }
    },
  };
}
