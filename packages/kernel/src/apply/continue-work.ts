import { type LoggedCommand, type Outcome, textBuild, workRowsMax, workRowsPerCommand } from '@kimberlite/language';
import { intOfKey, tenantKey } from '@kimberlite/language/packed';
import { continueAlteration } from '../commands/schema/alteration.ts';
import { continueIndex } from '../commands/schema/apply-index.ts';
import { continueProjection } from '../commands/schema/apply-projection.ts';
import { commandWeight } from '../commands/tenants/command-weight.ts';
import { alertOfWork } from '../commands/tenants/quota-alerts.ts';
import type { Draft } from '../draft/draft.ts';
import { countBuiltRows } from '../indexes/background-build.ts';
import type { BuildTurns, Unfinished } from '../state/derived.ts';

// Decides which background build advances after a command, and how far. Building a large index at once would stall
// every replica, yet the build must end under any write load. So each command earns a few rows of building, and from
// protocol version 5 the tenants take turns at slices of one size.
//
// For example, 256 single-row writes earn one slice of 1,024 rows. If two tenants are building, each gets every other
// slice.

/** The rows of background work that a command earns: more than it wrote, so that builds end under any write load. */
function earnedRows(command: LoggedCommand, outcome: Outcome): number {
  if (command.type === 'ContinueWork') return workRowsMax;
  return workRowsPerCommand * commandWeight(command, outcome.ok && !outcome.isReplay ? outcome.result : undefined);
}

function advance(draft: Draft, { kind, key }: Unfinished, rowsMax: number): void {
  countBuiltRows(draft, rowsMax);
  // A build's key starts with its tenant's id.
  alertOfWork(draft, intOfKey(key), () => {
    if (kind === 'index') continueIndex(draft, draft.indexOf(key), rowsMax);
    else if (kind === 'projection') continueProjection(draft, draft.projectionOf(key), rowsMax);
    else continueAlteration(draft, key, rowsMax);
  });
}

/**
 * The oldest build of the next tenant after `tenantId`, in round-robin order. A tenant's builds run in order of
 * creation, because an alteration needs the indexes created before it.
 */
export function nextBuild(queue: BuildTurns['queue'], tenantId: number): Unfinished {
  const after = queue.ascend(`${tenantKey(tenantId)}\u00ff`);
  return (after.key === undefined ? queue.ascend() : after).value;
}

/**
 * The first build from `first` on that can advance in this op. A text index is skipped once the op has reached its
 * limit for text. It stays first in line for the next op, or another tenant's text index could use up the limit of
 * every op.
 */
function readyBuild({ buildTurns: { withoutText }, spentInOp }: Draft, first: Unfinished): Unfinished | undefined {
  if (!first.search || spentInOp.filled < textBuild.opRowsMax) return first;
  return withoutText.size === 0 ? undefined : nextBuild(withoutText, intOfKey(first.key));
}

/**
 * Gives the tenants' background builds one slice each in turn. All slices have one size, so that no pattern of large
 * and small commands favours a tenant.
 */
function takeTurns(draft: Draft, rows: number): void {
  let dueRows = draft.buildTurns.dueRows + rows;
  let { tenantId } = draft.buildTurns;
  let servedId = tenantId;
  let isTurnKept = false;
  for (; dueRows >= workRowsMax; dueRows -= workRowsMax) {
    const next = nextBuild(draft.buildTurns.queue, servedId);
    const build = readyBuild(draft, next);
    if (build === undefined) break;
    advance(draft, build, workRowsMax);
    if (draft.work.size === 0) return;
    servedId = intOfKey(build.key);
    isTurnKept ||= servedId !== intOfKey(next.key);
    if (!isTurnKept) tenantId = servedId;
  }
  draft.buildTurns = { ...draft.buildTurns, tenantId, dueRows: Math.min(dueRows, workRowsMax) };
}

/**
 * Advances the background builds after a command, even a rejected one. If disk space is short (`isLimited`), only a
 * ContinueWork advances them. Otherwise a slice that does not fit on disk would block every write.
 */
export function continueWork(draft: Draft, command: LoggedCommand, outcome: Outcome, isLimited: boolean): void {
  const rows = earnedRows(command, outcome);
  if (!draft.rules.buildsInTurns) advance(draft, draft.work.ascend().value, rows);
  else if (!isLimited || command.type === 'ContinueWork') takeTurns(draft, rows);
}
