import type { Checksum, Prepare, PrepareHeader } from '@kimberlite/base';
import { otherReplicas } from '../core/role.ts';
import { send } from '../core/send.ts';
import { disarm } from '../core/timers.ts';
import { bodyAt, extendLinks, idAt, isDurableAt, isOnDisk, setEntry } from '../log/entries.ts';
import { takeBody } from '../log/writes.ts';
import { noteSystemOp } from '../membership/system-ops.ts';
import type {
  HeadersMessage,
  RepairPrepareMessage,
  RequestHeadersMessage,
  RequestPrepareMessage,
} from '../protocol/message.ts';
import { hasReplica } from '../protocol/replica-set.ts';
import type { Replica } from '../replica.ts';
import { advanceApply } from '../replication/commit.ts';
import { noteRepairSent } from '../replication/resend.ts';
import { noteRepairReply } from '../retransmission/policy.ts';
import { readAheadFor } from '../segments/read-ahead.ts';
import { considerOwnLog } from '../state-sync/local-fallback.ts';
import { finishFetching } from '../view-change/new-primary.ts';
import { markUnreadable, mayRepair, repairWindow, startRepair } from './fetch.ts';
import { readKey, readLog } from './log-reads.ts';
import { takeScrubbedPrepare } from './scrubbed-prepares.ts';
import type { HeaderScan } from './state.ts';

/** The most headers in an answer served from memory. */
const headersPerAnswerMax = 256;
/** The most headers in an answer served from disk. */
const headersPerScanMax = 128;

export function onRepairTimer<S>(r: Replica<S>): void {
  disarm(r, 'repair');
  if (!mayRepair(r)) return;
  advanceApply(r);
  startRepair(r);
}

export function onPrepareRead<S>(r: Replica<S>, op: number, id: Checksum, prepare: Prepare | null): void {
  const pending = r.repair.reads.get(readKey(op, id));
  r.repair.reads.delete(readKey(op, id));
  if (prepare === null) markUnreadable(r, op, id);
  else {
    if (pending?.own === true) keepRead(r, prepare);
    for (const peer of otherReplicas(r)) {
      if (pending !== undefined && hasReplica(pending.peers, peer)) sendRepairPrepare(r, peer, prepare);
    }
  }
  for (const [peer, walk] of r.repair.headerScans) {
    if (walk.op === op && walk.id === id) continueScan(r, peer, walk, prepare?.header ?? null);
  }
  if (pending?.own === true) {
    considerOwnLog(r);
    advanceApply(r);
    finishFetching(r);
  }
}

function keepRead<S>(r: Replica<S>, prepare: Prepare): void {
  const { header } = prepare;
  if (header.op <= r.applied || idAt(r, header.op) !== header.id) return;
  setEntry(r, header.op, header.id, header);
  // During a rebuild, keep only the header of an op far above the applied one.
  const isAhead = header.op < r.wal.low && header.op > r.applied + repairWindow;
  if (!isAhead) {
    r.wal.bodies.set(header.op, prepare);
    noteSystemOp(r, prepare);
    readAheadFor(r, prepare);
  }
  extendLinks(r);
}

export function onRequestPrepare<S>(r: Replica<S>, m: RequestPrepareMessage): void {
  const prepare = bodyAt(r, m.op);
  if (prepare !== null && prepare.header.id === m.id) return sendRepairPrepare(r, m.from, prepare);
  if (m.op < r.wal.low || isOnDisk(r, m.op, m.id)) readLog(r, m.op, m.id, { peer: m.from });
}

function sendRepairPrepare<S>(r: Replica<S>, to: number, prepare: Prepare): void {
  noteRepairSent(r, to, prepare);
  send(r, to, { type: 'repair-prepare', from: r.self, prepare });
}

/** Headers in memory from `(op, id)` downwards, linked. */
function headersBelow<S>(r: Replica<S>, from: number, fromId: Checksum, low: number, max: number): PrepareHeader[] {
  const headers: PrepareHeader[] = [];
  let id = fromId;
  for (let op = from; op >= Math.max(1, low) && headers.length < max; op--) {
    const header = r.wal.entries.get(op)?.header ?? null;
    if (header === null || header.id !== id) break;
    headers.push(header);
    id = header.parent;
  }
  return headers;
}

export function onRequestHeaders<S>(r: Replica<S>, m: RequestHeadersMessage): void {
  const headers = headersBelow(r, m.high, m.highId, m.low, headersPerAnswerMax);
  const [top] = headers;
  // Headers that were evicted or lie below a break in the chain are read from disk one by one. If only the requested
  // header is in memory, continue below it, because the peer needs its ancestors.
  const [op, id] = top === undefined ? [m.high, m.highId] : [top.op - 1, top.parent];
  const isEnough = headers.length > 1 || m.high <= m.low;
  // Ignore the request while headers are still being read from disk for this peer. A slow scan that restarted on each
  // repeated request would never finish.
  if (!isEnough && r.repair.headerScans.has(m.from)) return;
  const walks = !isEnough && (op < r.wal.low || isOnDisk(r, op, id)) && readLog(r, op, id, {});
  if (walks) {
    r.mark('headers-read-from-log');
    r.repair.headerScans.set(m.from, { low: m.low, op, id, headers });
  } else if (top !== undefined) send(r, m.from, { type: 'headers', from: r.self, headers });
}

function continueScan<S>(r: Replica<S>, peer: number, walk: HeaderScan, header: PrepareHeader | null): void {
  r.repair.headerScans.delete(peer);
  const headers = header === null ? walk.headers : [...walk.headers, header];
  const ends = header === null || header.op <= Math.max(1, walk.low) || headers.length >= headersPerScanMax;
  if (!ends && readLog(r, header.op - 1, header.parent, {})) {
    r.repair.headerScans.set(peer, { low: walk.low, op: header.op - 1, id: header.parent, headers });
  } else if (headers.length > 0) send(r, peer, { type: 'headers', from: r.self, headers });
}

export function onHeaders<S>(r: Replica<S>, m: HeadersMessage): void {
  r.repair.misses[m.from] = 0;
  if (!mayRepair(r) || r.wal.linkedLow <= r.applied + 1) return;
  const before = r.wal.linkedLow;
  for (const header of m.headers) {
    if (header.op !== r.wal.linkedLow || header.id !== idAt(r, header.op)) continue;
    setEntry(r, header.op, header.id, header);
    extendLinks(r);
  }
  if (r.wal.linkedLow === before) return;
  r.repair.headerFetch = null;
  r.viewChange.progressed = true;
  advanceApply(r);
  startRepair(r);
  finishFetching(r);
}

export function onRepairPrepare<S>(r: Replica<S>, m: RepairPrepareMessage): void {
  r.repair.misses[m.from] = 0;
  noteRepairReply(r, m.from);
  if (takeScrubbedPrepare(r, m.prepare)) return;
  const { header } = m.prepare;
  if (!mayRepair(r) || header.op > r.head || idAt(r, header.op) !== header.id) return;
  if (header.op < r.wal.linkedLow && header.op > r.commit) return;
  if (isDurableAt(r, header.op) || bodyAt(r, header.op) !== null) return;
  r.viewChange.progressed = true;
  takeBody(r, m.prepare);
  extendLinks(r);
  advanceApply(r);
  startRepair(r);
  finishFetching(r);
}
