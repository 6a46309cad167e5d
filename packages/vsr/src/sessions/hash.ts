import {
  type Checksum,
  type ClientId,
  compareText,
  concatBytes,
  FixedWriter,
  type Hasher,
  stateHashInterval,
} from '@kimberlite/base';
import type { SessionEntry } from './state.ts';

// The state machine's hash does not cover the session table, so state reports hash it separately. A small table is
// hashed in full. A large one is split into shares, and each report hashes the next share.

/** The approximate number of sessions in one report. */
const sessionsPerReport = 64;
/** Outcome bytes hashed per report. This bounds the time added to an op. */
const outcomeBytesMax = 65_536;
const sessionBytes = 16 + 8 * 4 + 4;
const outcomeBytes = 8 + 16 + 8 + 8 + 4;

/** Assigns a session to a share. It depends only on the client's id, which is random. */
const shareOf = (client: ClientId): number => Number.parseInt(client.slice(0, 8), 16);

/** Hashes the share of sessions for `op`. All replicas get the same result at the same op. */
export function sessionsHash(sessions: ReadonlyMap<ClientId, SessionEntry>, op: number, hasher: Hasher): Checksum {
  const shares = Math.max(1, Math.ceil(sessions.size / sessionsPerReport));
  const share = Math.floor(op / stateHashInterval) % shares;
  const chosen: (readonly [ClientId, SessionEntry])[] = [];
  sessions.forEach((entry, client) => {
    if (shareOf(client) % shares === share) chosen.push([client, entry]);
  });
  const pieces: Uint8Array[] = [new FixedWriter(4).u32(sessions.size).bytes];
  let left = outcomeBytesMax;
  for (const [client, entry] of chosen.sort(([a], [b]) => compareText(a, b))) {
    const { session, floor, lastOp, executed, outcomes } = entry;
    const head = new FixedWriter(sessionBytes).hex128(client).u64(session).u64(floor).u64(lastOp).u64(executed);
    pieces.push(head.u32(outcomes.size).bytes);
    // Hash the newest outcomes first, because clients may still request them.
    for (const [number, outcome] of [...outcomes].sort(([a], [b]) => b - a)) {
      if (left <= 0) break;
      const { checksum, op: at, timestamp, body } = outcome;
      const said = new FixedWriter(outcomeBytes).u64(number).hex128(checksum).u64(at).u64(timestamp);
      const shown = body.subarray(0, left);
      pieces.push(said.u32(body.length).bytes, shown);
      left -= outcomeBytes + shown.length;
    }
  }
  return hasher(concatBytes(pieces));
}
