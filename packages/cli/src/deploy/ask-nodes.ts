import { type ReleaseAnswer, shortId } from '@kimberlite/node';
import { newestOf, relayAction } from '@kimberlite/operations';
import { type AnsweredRow, type Endpoints, fail, pollUntil, statusOf } from '@kimberlite/tooling';
import type { NodeEditions } from './edition-warnings.ts';

/** How long a node may take to catch up, unpack, and load a module in two processes. */
const loadMsMax = 300_000;
const pollMs = 100;

export interface Loaded {
  /**
   * The module's exports that a migration needs, encoded. Nodes report them only for a trial load, which precedes the
   * switch to a release.
   */
  readonly schema: string;
  /** The edition that each node found in the module. Nodes report it only for a trial load. */
  readonly editions: NodeEditions;
  /** What each node reported as changed after loading the release on trial. Undefined for a node of release 0.5.0. */
  readonly changes: readonly Extract<ReleaseAnswer, { ok: true }>['change'][];
  /** The replicas that did not answer. Each loads the release in force before it serves again. */
  readonly down: readonly number[];
}

async function askOnce(endpoints: Endpoints, row: AnsweredRow, route: string): Promise<ReleaseAnswer> {
  const request = { cluster: row.cluster, route, token: endpoints.token?.(), ca: endpoints.tls?.ca?.() };
  const relayed = await relayAction({ row, members: row.voters.length }, request);
  if (relayed.type === 'answered') return relayed.answer as ReleaseAnswer;
  const why = relayed.type === 'unknown' ? relayed.reason : relayed.problems.join('; ');
  return { ok: false, reason: `it did not answer: ${why}`, again: false };
}

function askNode(endpoints: Endpoints, row: AnsweredRow, route: string): Promise<ReleaseAnswer> {
  const isFinal = (answer: ReleaseAnswer): boolean => answer.ok || !answer.again;
  return pollUntil(() => askOnce(endpoints, row, route), isFinal, { timeoutMs: loadMsMax, everyMs: pollMs });
}

/**
 * Waits until every node that is up has loaded a release. It asks one at a time and the primary last, so that a release
 * which crashes a node takes down only one backup.
 */
export async function awaitLoaded(endpoints: Endpoints, id: string, position: number): Promise<Loaded> {
  const { replicas, primary } = await statusOf(endpoints);
  const up = replicas.flatMap((row) => (row.reachable ? [row] : []));
  const { voters } = newestOf(replicas);
  if (up.filter(({ replica }) => voters.includes(replica)).length <= voters.length / 2)
    throw fail('Unavailable', 'Fewer than a majority of the nodes answer.', 'See `kimberlite status`.');
  let schema = '';
  const changes: Loaded['changes'][number][] = [];
  const editions = new Map<number, string | null | undefined>();
  for (const row of up.sort((a, b) => Number(a.replica === primary) - Number(b.replica === primary))) {
    const answer = await askNode(endpoints, row, `/releases/${id}/${position}`);
    if (!answer.ok)
      throw fail('ReleaseFailed', `Node ${row.replica} cannot load release ${shortId(id)}: ${answer.reason}`);
    schema = answer.schema ?? schema;
    changes.push(answer.change);
    editions.set(row.replica, answer.edition);
  }
  return { schema, editions, changes, down: replicas.flatMap(({ reachable, replica }) => (reachable ? [] : replica)) };
}
