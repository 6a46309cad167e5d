import { assert, formatView, pipelineMax } from '@kimberlite/base';
import { isNormalBackup } from '../core/role.ts';
import { bodyAt, headId, idAt, isDurableAt, setEntry } from '../log/entries.ts';
import { takeBody } from '../log/writes.ts';
import type { PrepareMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { commitByMessage } from './commit.ts';

export function extendLog<S>(r: Replica<S>, prepare: PrepareMessage['prepare']): void {
  const { header } = prepare;
  assert(isNormalBackup(r), 'only a normal backup appends the prepares of a primary');
  assert(header.op === r.head + 1, 'a backup appends prepares in order');
  assert(header.parent === headId(r), () => `op ${header.op} does not follow the head of the same view`);
  assert(
    header.view === r.view,
    () => `op ${header.op} is new in ${formatView(r.view)} but made in ${formatView(header.view)}`,
  );
  r.head = header.op;
  setEntry(r, header.op, header.id, header);
  takeBody(r, prepare);
}

/** Buffers a prepare that arrived out of order. A full buffer drops its oldest entry. */
export function stash<S>(r: Replica<S>, m: PrepareMessage): void {
  assert(m.view === r.view, 'only a message of this view is stashed');
  if (m.prepare.header.view !== m.view) return;
  r.mark('prepare-came-too-early');
  r.replication.stash.set(m.prepare.header.op, m);
  for (const [op] of r.replication.stash) {
    if (r.replication.stash.size <= 2 * pipelineMax) break;
    r.replication.stash.delete(op);
  }
}

/** Takes buffered prepares that extend the log or supply a missing body. */
export function takeStashed<S>(r: Replica<S>): void {
  if (r.replication.stash.size === 0 || !isNormalBackup(r)) return;
  for (const op of [...r.replication.stash.keys()].sort((a, b) => a - b)) {
    const m = r.replication.stash.get(op);
    if (m === undefined || op > r.head + 1) break;
    r.replication.stash.delete(op);
    const { prepare } = m;
    const { header } = prepare;
    if (op === r.head + 1) {
      extendLog(r, prepare);
      // Adopt the message's commit number, so that the head stays within `pipelineMax` ops of the local commit number.
      commitByMessage(r, m.commit);
    } else if (idAt(r, op) === header.id && !isDurableAt(r, op) && bodyAt(r, op) === null) takeBody(r, prepare);
  }
}
