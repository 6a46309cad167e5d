import { ok } from '@kimberlite/base';
import { catchUpTenant, type KernelState } from '@kimberlite/kernel';
import type { Present } from '@kimberlite/vsr';
import { encodeQueryAnswer, readQueryCall } from '@kimberlite/wire';
import { queriesAheadMax } from './limits.ts';
import { type AskedQuery, type QueryRun, runQueries } from './run-query.ts';
import type { FunctionRunner } from './runner.ts';

/** The replica measures the work of queries in entries. This many take about a millisecond. */
const entriesPerMs = 2_000;
/** The charge for encoding and sending an answer. */
const answerEntries = 10;
/** A larger query is not run ahead, because it might be decoded many times before it starts in time. */
const aheadBodyBytesMax = 4_096;

/** Null if the body does not call a function. `state` lacks the commands that the client issued after the query. */
type Answer = (state: KernelState, body: Uint8Array, present?: Present<KernelState>) => Uint8Array | null;

function encode({ state: { position, timestamp } }: AskedQuery, { result }: QueryRun): Uint8Array {
  return encodeQueryAnswer(result.ok ? ok({ rows: [{ json: result.value }], position, timestamp }) : result);
}

export function queryAnswerer(runner: FunctionRunner): Answer {
  /** The answers that were computed ahead, by their `WaitingQuery.id`. */
  const ahead = new WeakMap<object, Uint8Array>();

  function waitingCalls(present: Present<KernelState>, untilMs: number): (AskedQuery & { readonly id: object })[] {
    const calls = [];
    for (const { id, state, body, caller } of present.waiting?.(queriesAheadMax.count) ?? []) {
      const call = body.length > aheadBodyBytesMax || ahead.has(id) ? null : readQueryCall(body);
      if (call === null) continue;
      calls.push({ id, state, call, caller });
      if (state === present.state) continue;
      catchUpTenant(state, call.tenantId);
      if (runner.sandbox.nowMs() >= untilMs) break;
    }
    return calls;
  }

  return (state, body, present) => {
    const call = readQueryCall(body);
    if (call === null) return null;
    present?.examined(answerEntries);
    const known = present?.id && ahead.get(present.id);
    if (known !== undefined) return known;
    const startedMs = runner.sandbox.nowMs();
    if (state !== present?.state) catchUpTenant(state, call.tenantId);
    const asked = { state, call, caller: present?.caller };
    const waiting = present === undefined ? [] : waitingCalls(present, startedMs + queriesAheadMax.ms);
    const [own, ...others] = runQueries(runner, [asked, ...waiting]);
    for (const [i, next] of waiting.slice(0, others.length).entries())
      ahead.set(next.id, encode(next, others[i] as QueryRun));
    present?.examined(Math.ceil((runner.sandbox.nowMs() - startedMs) * entriesPerMs));
    return encode(asked, own);
  };
}
