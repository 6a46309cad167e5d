import { redactTokens } from '@kimberlite/base';
import type { AnsweredRow, ReplicaRow } from '@kimberlite/tooling';
import type { NodeEvents } from '@kimberlite/wire';

// Reduces what nodes report to what is safe in a bug report. Free text can quote a table, a row or a key file: the
// description of damaged memory, a fatal error and a warning's message all can. The filtering is done here, because
// nodes of existing releases send that text unfiltered.

const statusFields = [
  'zone',
  'primaryZones',
  'primaryHoldSeconds',
  ...['cluster', 'replica', 'endpoint', 'adminUrl', 'dataDir', 'pid', 'reachable', 'role', 'status', 'view', 'primary'],
  ...['epoch', 'voters', 'standbys', 'op', 'commit', 'checkpoint', 'position', 'stateHash', 'stateHashOp', 'version'],
  ...['versionInForce', 'versionNewest', 'clockOffsetUs', 'diskUsedBytes', 'diskRoom', 'damageFound', 'damageRepaired'],
  ...['health', 'lag', 'functionsHash', 'stateSync'],
] as const satisfies readonly (keyof AnsweredRow | 'lag')[];

const hashOnly = (text: string): string => (/^[0-9a-f]*$/.test(text) ? text : '(omitted)');

export function shareableStatus(row: ReplicaRow): object {
  if (!row.reachable) {
    const { replica, reachable, endpoint, adminUrl, code, trouble } = row;
    return { replica, reachable, endpoint, adminUrl, code, trouble };
  }
  const { divergence, warnings } = row;
  return {
    ...Object.fromEntries(statusFields.map((name) => [name, row[name]])),
    warnings: warnings?.map(({ code }) => code),
    divergence: divergence && {
      cause: divergence.cause,
      op: divergence.op,
      progress: divergence.progress,
      untilOp: divergence.untilOp,
      own: hashOnly(divergence.own),
      majority: hashOnly(divergence.majority),
    },
  };
}

/**
 * Matches the shareable part of a health check's line: all of it if the check passed or its reasons are only fixed
 * texts and numbers, and otherwise its beginning.
 */
const checkPart = /^\[\+\]\w+ ok$|^\[-\](log|state|peers|serving) .*|^\[-\]replica [^:]*|^\[-\]\w+/;

export const shareableChecks = (text: string): string[] =>
  text.split('\n').flatMap((line) => checkPart.exec(line)?.[0] ?? []);

/**
 * The metric samples that are safe to share. Labels come from fixed lists, except function names and tenant ids, so
 * samples with those are left out.
 */
export const shareableMetrics = (text: string): string[] =>
  text.split('\n').filter((line) => /^(kimberlite|process|nodejs)_/.test(line) && !/(function|tenant)="/.test(line));

/** The events in a form that is safe to share. A warning is cut at its colon, after which it quotes its message. */
export const shareableEvents = ({ events }: NodeEvents): object[] =>
  events.map(({ timeMs, kind, level, message }) => ({
    time: new Date(timeMs).toISOString(),
    level,
    kind,
    message: kind === 'warning' ? message.split(':', 1).join() : message,
  }));

/** A second guard for every text of a dump: removes tokens, and reduces URLs to their scheme, host and port. */
export const withoutCredentials = (text: string): string =>
  redactTokens(text).replace(/:\/\/(?:[^/\s]*@)?([^/?#\s]*)\S*/g, '://$1');
