import { decodeValue, encodeValue } from '@kimberlite/client/internal';
import type { ActionAttempt } from '@kimberlite/host';
import { actionLeaseMs, type KernelState, returnedBy } from '@kimberlite/kernel';
import { attemptBegan, attemptEnded, attemptWaits, waitUs } from '../environment/action-port.ts';
import { actionsIn, actionTenants, type Started } from '../workloads/actions.ts';
import { describeCaller } from '../workloads/gateway-functions.ts';
import type { Checker, Fail, LogLine, World } from './checker.ts';
import type { Ledger } from './ledger.ts';

/** How long a superseded attempt may keep waiting: the length of its lease, plus a second for its primary to notice. */
const waitUsMax = actionLeaseMs * 1000 + 1_000_000;

/**
 * Checks that an action's attempt does not keep running beside a later attempt once its lease has expired. The primary
 * that runs it must abort it, unless that primary is paused.
 */
function overlaps(fail: Fail): (replica: number, line: LogLine) => void {
  const latest = new Map<unknown, number>();
  const waitedUs = new Map<string, number>();
  return (replica, { message, fields: { runId, attempt } }) => {
    const key = `attempt ${attempt} of ${runId}`;
    const newest = Math.max(latest.get(runId) ?? 0, Number(attempt));
    const us = message === attemptBegan ? 0 : (waitedUs.get(key) ?? 0) + waitUs;
    latest.set(runId, newest);
    waitedUs.set(key, us);
    if (us > waitUsMax && newest !== attempt)
      fail('actions', `replica ${replica} still runs ${key} after its lease, although attempt ${newest} has begun`);
  };
}

/**
 * An attempt runs only for an action whose mutation has committed, with that action's input. In the end, every such
 * action has succeeded, or has failed as often as it may and is listed as failed. The checker relies only on the
 * mutations' results and the log lines of the simulated action runners.
 */
export function actions({ flips }: Pick<World, 'flips'>, ledger: Pick<Ledger, 'onEntry'>, fail: Fail): Checker {
  const committed = new Map<unknown, Started & { readonly tenantId: number }>();
  const ends = new Map<unknown, unknown[]>();
  const checkOverlap = overlaps(fail);

  ledger.onEntry(({ commands, outcomes }) => {
    for (const [i, outcome] of outcomes.entries()) {
      const { tenantId = 0 }: { readonly tenantId?: number } = commands[i] ?? {};
      if (!outcome.ok || !actionTenants.includes(tenantId)) continue;
      for (const { json } of returnedBy(outcome.result ?? null)) {
        const result = decodeValue(String(json));
        for (const started of Array.isArray(result) ? (result as Started[]) : []) {
          if (committed.has(started.runId)) fail('actions', `two actions have the id ${started.runId}`);
          committed.set(started.runId, { tenantId, ...started });
        }
      }
    }
  });

  const checkAttempt = (replica: number, { runId, tenantId, name, input, caller }: LogLine['fields']): void => {
    const started = committed.get(runId);
    const seen = describeCaller(caller as ActionAttempt['caller']);
    if ((started?.by ?? seen) !== seen) fail('callers', `${started?.by} has started ${runId}, which runs as ${seen}`);
    if (
      started !== undefined &&
      started.tenantId === tenantId &&
      started.name === name &&
      encodeValue(started.id) === input
    )
      return;
    fail('actions', `replica ${replica} runs ${name}(${input}) as ${runId}, which no committed mutation has started`);
  };

  const checkEnds = (state: KernelState): void => {
    const listed = new Set(actionTenants.flatMap((tenantId) => actionsIn(state, tenantId)).map(({ runId }) => runId));
    for (const { runId, name, id, attempts } of committed.values()) {
      const seen = ends.get(runId) ?? [];
      const isOver = listed.has(runId)
        ? seen.filter((end) => end === 'failed').length >= attempts
        : seen.includes('ok');
      if (!isOver)
        fail('actions', `${name}(${id}) is lost: it may fail ${attempts} times, and has ended as [${seen.join()}]`);
    }
  };

  return {
    name: 'actions',
    journaled: (replica, { message, fields }) => {
      if (message === attemptBegan || message === attemptWaits) checkOverlap(replica, { message, fields });
      if (message === attemptEnded) ends.set(fields['runId'], [...(ends.get(fields['runId']) ?? []), fields['end']]);
      // Skip the attempts of a replica with corrupted memory. It may have executed mutations that the ledger, the
      // record of correct executions, does not contain.
      else if (message === attemptBegan && !flips.has(replica)) checkAttempt(replica, fields);
    },
    ended: ({ replicas: [replica] }) => {
      if (replica !== undefined && committed.size > 0) checkEnds(replica.state);
    },
  };
}
