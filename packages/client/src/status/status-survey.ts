import { isInForce, replicasMax, withTls } from '@kimberlite/base';
import { replicaUrl, type StatusRow } from '@kimberlite/wire/client';
import type { Access } from '../access/access.ts';
import type { Credential } from '../session/credentials.ts';
import { requestStatus, type StatusAnswer, unauthenticatedPrefix } from './status-request.ts';

/** A replica's own row, and the endpoint through which it came. */
type Row = StatusRow & { readonly via: string };

export interface Survey {
  /** Every row belongs to the cluster of the first endpoint that answered. */
  readonly rows: readonly Row[];
  /** Why a member has no row, by replica. */
  readonly troubles: ReadonlyMap<number, string>;
  /** The given endpoints at which no node answered. */
  readonly unanswered: readonly { readonly endpoint: string; readonly trouble: string }[];
}

/** Yields a row, or the reason why there is none. */
type Attempt = (signal: AbortSignal) => Promise<Row | string>;
type Wanted = Pick<StatusRow, 'cluster' | 'replica'>;

/**
 * How long one attempt to reach a node runs before the next starts beside it. Waiting for it to fail would be slow,
 * because an address in another network, or a node that hangs, never answers.
 */
const headStartMs = 250;
/** Dials per attempt at an address that may be a balancer, which can pick nodes that are down or cut off. */
const balancerDialsMax = replicasMax;

/** Fetches every member's row from the member itself: directly where possible, otherwise through another node. */
export async function survey(
  access: Access,
  credential: Credential,
  endpoints: readonly string[],
  timeoutMs: number,
): Promise<Survey> {
  const dialect = new RowFinder(access, credential, timeoutMs);
  const given = await dialect.askGiven([...new Set(endpoints)]);
  const answered = [...given.values()].filter((found) => typeof found !== 'string');
  const unanswered = [...given].flatMap(([endpoint, trouble]) =>
    typeof trouble === 'string' ? [{ endpoint, trouble }] : [],
  );
  const cluster = answered[0]?.cluster;
  const gateways = answered.filter((row) => row.cluster === cluster);
  const rows = [...gateways];
  const troubles = new Map<number, string>();
  // Repeat until every member has been asked, because a new row may name members that earlier rows did not. The loop
  // ends, since each round gives at least one replica a row or a reason for having none.
  for (;;) {
    const members = new Set(rows.flatMap((row) => row.members.map(({ replica }) => replica)));
    const missing = [...members].filter(
      (replica) => !troubles.has(replica) && !rows.some((row) => row.replica === replica),
    );
    if (cluster === undefined || missing.length === 0) return { rows, troubles, unanswered };
    await Promise.all(
      missing.map(async (replica) => {
        const wanted = { cluster, replica };
        const found = await firstRow([...dialect.direct(rows, wanted), ...dialect.forwarded(gateways, wanted)]);
        if (typeof found === 'string') troubles.set(replica, found);
        else rows.push(found);
      }),
    );
  }
}

/**
 * Builds the attempts to fetch a replica's status row: at a given endpoint, at an advertised address, or through
 * another node.
 */
class RowFinder {
  private readonly ask: (url: string, signal: AbortSignal) => Promise<StatusAnswer>;
  private readonly requiresTls: boolean;
  private given: ReadonlyMap<string, Row | string> = new Map();

  constructor({ platform, requiresTls }: Access, credential: Credential, timeoutMs: number) {
    this.requiresTls = requiresTls;
    this.ask = (url, signal) => requestStatus(platform, credential, url, timeoutMs, signal);
  }

  /** Asks whichever node is at each endpoint. A lone endpoint may be a balancer, and gets a second attempt. */
  async askGiven(endpoints: readonly string[]): Promise<ReadonlyMap<string, Row | string>> {
    const asked = endpoints.map(async (url) => {
      const attempt = this.attempt(url, url, null, Math.ceil(balancerDialsMax / endpoints.length));
      return [url, await firstRow(endpoints.length === 1 ? [attempt, attempt] : [attempt])] as const;
    });
    this.given = new Map(await Promise.all(asked));
    return this.given;
  }

  /** One attempt per address that the other members list for the replica. */
  direct(rows: readonly Row[], wanted: Wanted): readonly Attempt[] {
    const advertised = rows.flatMap(
      ({ members }) => members.find(({ replica }) => replica === wanted.replica)?.endpoint ?? [],
    );
    return [...new Set(this.requiresTls ? advertised.map(withTls) : advertised)].map((url) => {
      const known = this.given.get(url);
      return known === undefined ? this.attempt(url, url, wanted, 1) : async () => checked(known, wanted);
    });
  }

  /** Attempts through each endpoint that answered and may be able to forward. */
  forwarded(gateways: readonly Row[], wanted: Wanted): readonly Attempt[] {
    return gateways.flatMap((row) => {
      const attempt = (dialsMax: number): Attempt =>
        this.attempt(replicaUrl(row.via, wanted.replica), row.via, wanted, dialsMax);
      if (mayBeBalancer(row)) return row.members.map(() => attempt(balancerDialsMax));
      return isInForce('forwarding', row.versionNewest) ? [attempt(1)] : [];
    });
  }

  /** Dials again after any failure but a timeout or a refused token. */
  private attempt(url: string, via: string, wanted: Wanted | null, dialsMax: number): Attempt {
    return async (signal) => {
      for (let dials = 1; ; dials++) {
        const answer = await this.ask(url, signal);
        const found = answer.ok ? checked({ ...answer.row, via }, wanted) : answer.trouble;
        if (typeof found !== 'string' || dials === dialsMax || 'timedOut' in answer || signal.aborted) return found;
        if (isUnauthenticated(found)) return found;
      }
    };
  }
}

export const isUnauthenticated = (trouble: string): boolean => trouble.startsWith(unauthenticatedPrefix);

function checked(found: Row | string, wanted: Wanted | null): Row | string {
  if (typeof found === 'string' || wanted === null) return found;
  if (found.cluster !== wanted.cluster) return `the node belongs to another cluster (${found.cluster})`;
  return found.replica === wanted.replica ? found : `replica ${found.replica} answered at ${found.via}`;
}

/**
 * Whether the row may have come through a load balancer. It has not if it came from the node's own address and the
 * other members advertise different ones.
 */
function mayBeBalancer({ via, endpoint, members }: Row): boolean {
  return via !== endpoint || members.every((member) => member.endpoint === null || member.endpoint === via);
}

/**
 * Starts each attempt when the one before has failed or had its head start. The first row or refused token cancels the
 * rest.
 */
async function firstRow(attempts: readonly Attempt[]): Promise<Row | string> {
  const cancel = new AbortController();
  const started: Promise<Row | string>[] = [];
  for (const attempt of attempts) {
    if (cancel.signal.aborted) break;
    const result = attempt(cancel.signal);
    started.push(result);
    await new Promise<void>((next) => {
      const timer = setTimeout(next, headStartMs);
      void result.then((found) => {
        if (typeof found !== 'string' || isUnauthenticated(found)) cancel.abort();
        clearTimeout(timer);
        next();
      });
    });
  }
  const results = await Promise.all(started);
  return (
    results.find((found) => typeof found !== 'string') ??
    results.find((found) => typeof found === 'string' && isUnauthenticated(found)) ??
    ([...new Set(results)].join('; ') || 'its endpoint is unknown')
  );
}
