import { assert, type Prepare, type PrepareHeader, unreachable } from '@kimberlite/base';
import { forgetReported } from '../checkpoint/state.ts';
import { forgetReports } from '../divergence/reports.ts';
import type { ClientRequest } from '../protocol/client-messages.ts';
import type { Effect } from '../protocol/effect.ts';
import { type ProtocolOp, systemOpIn, systemRequest } from '../protocol/system-op.ts';
import type { Replica } from '../replica.ts';
import { applyUpgrade, forgetPeerVersions } from '../upgrade/version-in-force.ts';
import { type Fence, setIncarnations } from './state.ts';

// Tracks and applies the system ops that change membership: fences for replica replacement (Table H) and
// reconfigurations. A replica that lost its disk returns as a new incarnation, and its fence makes peers ignore the
// previous one.

/**
 * Takes note of a system op as it enters the log. A fence takes effect at once and discards the fenced replica's
 * earlier messages. A reconfiguration stops further prepares.
 */
export function noteSystemOp<S>(r: Replica<S>, prepare: Prepare): void {
  const { op } = prepare.header;
  if (op <= r.applied) return;
  const system = systemOpIn(prepare);
  if (system === null) return;
  if (system.type === 'reconfigure') r.members.boundaries.add(op);
  if (system.type !== 'fence') return;
  r.members.fences.set(op, system);
  forgetReplica(r, system);
}

function forgetReplica<S>(r: Replica<S>, { replica }: Fence): void {
  if (replica === r.self) return;
  r.mark('fenced');
  r.viewChange.dvcs.delete(replica);
  r.viewChange.votes.delete(replica);
  forgetReported(r, replica);
  forgetReports(r, replica);
  r.reading.rounds[replica] = 0;
  r.detector.heardUs[replica] = 0;
  r.members.heard.delete(replica);
  for (const [op, acks] of r.replication.acks) r.replication.acks.set(op, acks & ~(1 << replica));
}

/** Throws if a newer incarnation has this replica's id, because the old one must never send again. */
export function throwIfReplaced<S>(r: Replica<S>, replica: number, incarnation: number): void {
  if (replica !== r.self || incarnation <= r.members.incarnation) return;
  throw new Error(
    'this replica was replaced by another machine (`kimberlite recover`, or `member remove` and `member add`); ' +
      'this directory must not be used again',
  );
}

/** Applies a protocol op. Returns true if it asks for a checkpoint. */
export function applySystem<S>(r: Replica<S>, header: PrepareHeader, system: ProtocolOp): boolean {
  const { members } = r;
  switch (system.type) {
    case 'fence': {
      const { replica, incarnation } = system;
      throwIfReplaced(r, replica, incarnation);
      setIncarnations(
        r,
        members.living.map((known, i) => (i === replica ? Math.max(known, incarnation) : known)),
      );
      return false;
    }
    case 'nothing':
    case 'limit':
      return false;
    case 'checkpoint':
      return true;
    case 'reconfigure': {
      const { group } = system;
      assert(group.epoch === (members.applied?.group.epoch ?? 0) + 1, 'epoch numbers are consecutive');
      setIncarnations(
        r,
        members.living.map((known, i) => Math.max(known, group.incarnations[i] ?? 0)),
      );
      members.applied = { group, boundary: header };
      if (group.epoch > r.group.epoch) members.next = members.applied;
      return false;
    }
    case 'upgrade':
      applyUpgrade(r, system.version);
      return false;
    default:
      return unreachable(system);
  }
}

type Answer = Extract<Effect, { readonly type: 'member-replaced' }>['result'];

export function answerReplacement<S>(r: Replica<S>, ticket: number, result: Answer): void {
  r.out.push({ type: 'member-replaced', ticket, result });
}

/** Dequeues the next system op, to be prepared as `op`. */
export function takeSystemOp<S>(r: Replica<S>, op: number): ClientRequest | null {
  const { members } = r;
  const [next, ...rest] = members.queue;
  if (next === undefined) return null;
  members.queue = rest;
  if (rest.length === 0 && members.replacing !== null) members.replacing.lastOp ??= op;
  if (next.type === 'reconfigure' && members.changing !== null) members.changing.op = op;
  return systemRequest(r.hasher, next);
}

export function answerMemberChanges<S>(r: Replica<S>, op: number): void {
  const { replacing, changing, next } = r.members;
  if (replacing !== null && replacing.lastOp === op) {
    r.members.replacing = null;
    const membership = r.group.epoch === 0 ? null : { group: r.group, boundary: r.boundary };
    answerReplacement(r, replacing.ticket, { ok: true, incarnation: replacing.incarnation, view: r.view, membership });
  }
  if (changing === null || changing.op !== op || next === null) return;
  r.members.changing = null;
  r.out.push({ type: 'members-changed', ticket: changing.ticket, result: { ok: true, membership: next } });
}

/** Fails pending membership requests when the view ends. Only the next primary knows whether they committed. */
export function abandonMemberChanges<S>(r: Replica<S>): void {
  const { replacing, changing } = r.members;
  r.members.queue = [];
  r.members.replacing = null;
  r.members.changing = null;
  r.members.heard.clear();
  forgetPeerVersions(r);
  const reason = 'the view changed during the request; check the result with `kimberlite member list`, or try again';
  if (replacing !== null) answerReplacement(r, replacing.ticket, { ok: false, reason });
  if (changing === null) return;
  // The next primary may commit a prepared change. An unprepared one is safe to retry.
  const unknown = { ok: false, reason } as const;
  const result = changing.op === null ? { ...unknown, again: true } : unknown;
  r.out.push({ type: 'members-changed', ticket: changing.ticket, result });
}
