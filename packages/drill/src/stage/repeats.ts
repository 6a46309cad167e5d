import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RunEvent } from './repeat-preload.ts';
import type { ForcedRepeat } from '../application/stage.ts';

/** What the preload has noted of each run of a started action, in order. */
export type Runs = readonly (readonly RunEvent[])[];

/** The most forced repeats that a report lists. */
const repeatsMax = 5000;

export const readRuns = (directory: string): Runs =>
  readdirSync(directory).map((file) =>
    readFileSync(join(directory, file), 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as RunEvent),
  );

export const forcedRepeats = (runs: Runs): ForcedRepeat[] =>
  runs
    .flat()
    .filter((event) => event.type === 'interrupted')
    .sort((a, b) => a.atMs - b.atMs)
    .slice(0, repeatsMax)
    .map(({ atMs, name, runId, input, attempt, before }) => ({
      at: atMs - performance.timeOrigin,
      name,
      runId,
      input,
      attempt,
      before,
    }));

type Sent = Extract<RunEvent, { type: 'sent' }>;

/**
 * Returns the first HTTP request that repeats one of an earlier attempt without the same idempotency key. Requests are
 * counted per attempt, because one attempt may send several to the same URL.
 */
function unguardedRequest(run: readonly RunEvent[]): Sent | undefined {
  const byRequest = new Map<
    string,
    { keys: Set<string | null>; attempt: number; count: number; countBefore: number }
  >();
  for (const sent of run.filter((event) => event.type === 'sent')) {
    const { request, key, attempt } = sent;
    const seen = byRequest.get(request) ?? { keys: new Set(), attempt, count: 0, countBefore: 0 };
    if (seen.attempt !== attempt)
      Object.assign(seen, { attempt, count: 0, countBefore: Math.max(seen.countBefore, seen.count) });
    if (++seen.count <= seen.countBefore && (key === null || !seen.keys.has(key))) return sent;
    seen.keys.add(key);
    byRequest.set(request, seen);
  }
  return undefined;
}

/**
 * Describes each action whose repeat resent a request without the same idempotency key. That does not fail the drill,
 * because the key may be in the body, or the request may be harmless.
 */
export function leadsOf(runs: Runs): string[] {
  const byAction = new Map<string, { readonly sent: Sent; readonly count: number }>();
  for (const sent of runs.flatMap((run) => unguardedRequest(run) ?? []))
    byAction.set(sent.name, { sent, count: (byAction.get(sent.name)?.count ?? 0) + 1 });
  return [...byAction.values()].map(({ sent: { name, request, key }, count }) => {
    const how = key === null ? 'without an Idempotency-Key' : 'with another Idempotency-Key';
    return `when the action "${name}" was repeated, it sent ${request} again ${how}, in ${count} run(s); if that must take effect once, send runId as the key`;
  });
}
