import { hasPeers } from '../core/role.ts';
import { broadcast, send } from '../core/send.ts';
import { summaryField } from '../core/summary.ts';
import { setTimer } from '../core/timers.ts';
import { markToSend, noteReports, reportIfIdle, reportsToSend } from '../divergence/reports.ts';
import type { PingMessage, PongMessage } from '../protocol/message.ts';
import type { Replica } from '../replica.ts';
import { noteAnswered } from '../retransmission/policy.ts';
import { clockVerdict, toleranceUs } from './agreement.ts';
import type { ClockSample } from './state.ts';

export function sendPings<S>(r: Replica<S>): void {
  if (!hasPeers(r)) return;
  reportIfIdle(r);
  const [reports, checkpoint] = [reportsToSend(r), markToSend(r)];
  broadcast(r, { type: 'ping', from: r.self, sentAtUs: r.now, reports, checkpoint, ...summaryField(r) });
  const agreed = clockVerdict(r).type === 'agreed';
  // Ping faster while fetching, because a request is resent only after a later ping has been answered.
  const isWaiting =
    r.repair.fetches.size > 0 ||
    r.repair.headerFetch !== null ||
    r.stateSync.syncing !== null ||
    r.segments.fetch.wanted.size > 0;
  setTimer(r, 'ping', agreed && !isWaiting ? r.timing.pingMs : r.timing.pingUnsynchronizedMs);
}

export function onPing<S>(r: Replica<S>, m: PingMessage): void {
  noteReports(r, m.from, m.reports, m.checkpoint === null ? [] : [m.checkpoint]);
  send(r, m.from, { type: 'pong', from: r.self, sentAtUs: m.sentAtUs, realtimeUs: r.clock.realtime });
}

export function onPong<S>(r: Replica<S>, m: PongMessage): void {
  const roundTripUs = r.now - m.sentAtUs;
  if (roundTripUs >= 0) noteAnswered(r, m.from, m.sentAtUs);
  if (roundTripUs < 0 || roundTripUs > r.timing.clockSampleLifeMs * 1000) return;
  const errorUs = roundTripUs / 2;
  const sample: ClockSample = { offsetUs: m.realtimeUs - (m.sentAtUs + errorUs), errorUs, takenUs: r.now };
  const old = r.clock.samples.get(m.from);
  // Keep a more precise sample while it is fresh and the peer's clock has not been stepped.
  const fresh = old !== undefined && r.now - old.takenUs < (r.timing.clockSampleLifeMs * 1000) / 4;
  if (fresh && old.errorUs < errorUs && Math.abs(sample.offsetUs - old.offsetUs) <= errorUs + toleranceUs(r)) return;
  r.clock.samples.set(m.from, sample);
}
