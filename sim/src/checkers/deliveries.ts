import { isInForce } from '@kimberlite/base';
import { findTenant, type KernelState, query } from '@kimberlite/kernel';
import type { Fields, JsonValue, LoggedCommand, Row, Schedule } from '@kimberlite/kernel';
import { firstVersion } from '@kimberlite/vsr';
import { followedInbox, followedTopic } from '../workloads/deliveries.ts';
import { programInbox, programTenants } from '../workloads/programs.ts';
import type { Checker, Fail } from './checker.ts';
import type { Ledger, LedgerEntry } from './ledger.ts';
import { type Due, describe, followers } from './watches.ts';

// Independent models of topics and timers, built from the commands and their outcomes alone.

/** The commands of a request that took effect, with transactions flattened. */
function* appliedParts({
  commands,
  outcomes,
  position,
}: LedgerEntry): Generator<readonly [LoggedCommand, position: number]> {
  for (const [index, command] of (commands as readonly LoggedCommand[]).entries()) {
    const outcome = outcomes[index];
    if (outcome?.ok !== true || outcome.isReplay) continue;
    if (command.type !== 'Transaction') yield [command, position + index];
    // Add the transaction's `tenantId` to each of its commands, which may omit it.
    else for (const part of command.commands) yield [{ ...part, tenantId: command.tenantId }, position + index];
  }
}

/** A subscriber receives each committed message of its topic or inbox once and in order, and nothing else. */
export function topics(ledger: Pick<Ledger, 'onEntry'>, fail: Fail): Checker {
  const due = { topic: [] as Due[], inbox: [] as Due[] };
  const dueAt = (position: number, after: Row): Due => ({
    position,
    text: describe({ position, change: 'insert', before: null, after }),
  });
  ledger.onEntry((entry) => {
    // Take inbox messages from the kernel's effects. That is safe because only timers send them, and the `timers`
    // checker verifies those effects.
    for (const effect of entry.effects) {
      if (effect.type !== 'SendMessage' || effect.inbox !== followedInbox) continue;
      due.inbox.push(dueAt(effect.position, { topic: null, inbox: followedInbox, message: Number(effect.message) }));
    }
    for (const [part, position] of appliedParts(entry)) {
      if (part.type !== 'Publish') continue;
      if (entry.request.version === firstVersion)
        fail('topics', `protocol version 1 accepts a message at position ${position}`);
      if (part.topic !== followedTopic) continue;
      due.topic.push(dueAt(position, { topic: part.topic, inbox: null, message: part.message as JsonValue }));
    }
  });
  return followers('topics', due, fail);
}

interface Pending {
  readonly command: Schedule<Fields>;
  readonly dueAt: number;
}

const byDueTime = (a: Pending, b: Pending): number => a.dueAt - b.dueAt || (a.command.timer < b.command.timer ? -1 : 1);

/**
 * A scheduled transaction runs at the first TimerFired at or after its due time, once, and at no other time. A rejected
 * one sends nothing, and is kept and counted as failed. None is pending when the cluster is idle.
 */
export function timers(ledger: Pick<Ledger, 'onEntry'>, fail: Fail): Checker {
  const pending = new Map<string, Pending>();
  const failed = new Map<string, Pending>();
  const remove = (timer: string): void => {
    pending.delete(timer);
    failed.delete(timer);
  };

  const checkFailed = (state: KernelState): void => {
    for (const [
      timer,
      {
        command: { tenantId },
        dueAt,
      },
    ] of failed) {
      const found = query(state, { tenantId, table: '$timers', where: { timer, failedDueAt: dueAt } });
      if (!found.ok || found.value.rows.length !== 1) fail('timers', `the failed timer ${timer} is not kept`);
      const expected = [...failed.values()].filter(({ command }) => command.tenantId === tenantId).length;
      const counted = findTenant(state, tenantId)?.failedTimers;
      if (counted !== expected)
        fail('timers', `tenant ${tenantId} counts ${counted} failed timers; expected ${expected}`);
    }
  };

  /** Returns what the due transactions send. */
  const fire = (timestamp: number, version: number): string[] => {
    const sent: string[] = [];
    for (const { command, dueAt } of [...pending.values()].sort(byDueTime)) {
      if (dueAt > timestamp || !pending.delete(command.timer)) continue;
      if (command.everyMs !== undefined) {
        let next = dueAt;
        while (next <= timestamp) next += command.everyMs * 1000;
        pending.set(command.timer, { command, dueAt: next });
      }
      // Expect a timer that contains a Delete to fail. The workload schedules only deletes that will be rejected.
      if (command.commands.some(({ type }) => type === 'Delete')) {
        if (isInForce('failed-timers', version)) failed.set(command.timer, { command, dueAt });
        continue;
      }
      for (const part of command.commands) {
        if (part.type === 'Cancel') remove(part.timer);
        if (part.type === 'Send') sent.push(`${part.inbox} #${part.message}`);
      }
    }
    return sent;
  };

  ledger.onEntry((entry) => {
    const { op, timestamp, version = firstVersion } = entry.request;
    const expected: string[] = [];
    for (const [part] of appliedParts(entry)) {
      // Skip the `programTenants`, because the `serializability` checker verifies their timers.
      if ('tenantId' in part && programTenants.includes(part.tenantId)) continue;
      if (part.type === 'TimerFired') expected.push(...fire(timestamp, version));
      if (part.type === 'Cancel' || part.type === 'Schedule') remove(part.timer);
      if (part.type !== 'Schedule') continue;
      pending.set(part.timer, { command: part, dueAt: timestamp + (part.afterMs ?? part.everyMs ?? 0) * 1000 });
    }
    const ran = entry.effects.flatMap((effect) =>
      effect.type === 'SendMessage' && effect.inbox !== undefined && effect.inbox !== programInbox
        ? `${effect.inbox} #${effect.message}`
        : [],
    );
    if (ran.join() !== expected.join())
      fail('timers', `op ${op} runs the timers [${ran.join()}]; expected [${expected.join()}]`);
  });

  return {
    name: 'timers',
    ended: ({ replicas }) => {
      for (const { state } of replicas) checkFailed(state as KernelState);
      if (replicas.length === 0 || pending.size === 0) return;
      fail('timers', `timer ${[...pending.keys()].join(', ')} has not run although the cluster is idle`);
    },
  };
}
