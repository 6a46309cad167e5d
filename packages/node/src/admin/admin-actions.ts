import type { MemberChange } from '@kimberlite/vsr';

/** Operator actions. Only the primary performs them; another node returns a refusal. */
export interface AdminActions {
  /**
   * Retires the replica's current incarnation, so that a new one can replace it and messages of the old one are
   * ignored. The caller guarantees that the old one never runs again.
   */
  readonly replace: (replica: number) => Promise<ReplaceAnswer>;
  /** Requests a membership change. A dry run changes nothing. */
  readonly change: (change: MemberChange, dryRun: boolean) => Promise<ChangeAnswer>;
  /**
   * Hands the primary role to another replica, unless this replica is `to`. In both cases, the preference for
   * `primaryZones` is then suspended for a while.
   */
  readonly transfer: (to?: number) => TransferAnswer | Promise<TransferAnswer>;
  /** Starts an ACME order for the certificate of `domains`, and resolves without waiting for the order to finish. */
  readonly renewCertificate?: () => Promise<TransferAnswer>;
}

interface Refusal {
  readonly ok: false;
  readonly reason: string;
}

/** The primary's reply to a request to replace a lost replica. */
export type ReplaceAnswer =
  | {
      readonly ok: true;
      readonly incarnation: number;
      readonly view: number;
      readonly checkpointInterval: number;
      /** The hex-encoded membership, or null for the original group. */
      readonly membership: string | null;
    }
  | Refusal;

/** The primary's reply to a membership change. */
export type ChangeAnswer =
  | {
      readonly ok: true;
      readonly dryRun: boolean;
      readonly epoch: number;
      readonly voters: readonly number[];
      readonly standbys: readonly number[];
      /** How many voters can fail without stopping writes, assuming that all are up. */
      readonly canLose: number;
      readonly checkpointInterval: number;
      /** The hex-encoded membership, for formatting a new node. */
      readonly membership: string;
    }
  /** If `again` is true, nothing changed and a retry may succeed. If it is absent, the outcome is unknown. */
  | (Refusal & { readonly again?: boolean });

/** The reply to a request to hand over the primary role. */
export type TransferAnswer = { readonly ok: true } | Refusal;

/**
 * The header that every operator action must carry. A web page cannot send this header without a CORS preflight, so it
 * cannot make a browser run an action. The value is the target cluster's id; older releases send "1".
 */
export const actionHeader = 'x-kimberlite-action';

/**
 * Why a request is not for this cluster, or null. A primary may advertise a loopback address, at which the operator's
 * host runs a node of another cluster.
 */
function misdirected(meant: unknown, own: string): string | null {
  if (meant === own || meant === '1') return null;
  return `the primary's admin address leads to a node of another cluster (${own}); set \`admin\` or \`advertisedAdmin\` on each node to an address reachable from here, or run this on the primary's machine`;
}

export type ActionAnswer = ReplaceAnswer | ChangeAnswer | TransferAnswer;
type Action = () => Promise<ActionAnswer>;

/** Runs the action of a route, unless the caller meant another cluster. Null: there is no such route. */
export async function runAction(
  actions: AdminActions,
  route: string,
  cluster: { readonly meant: unknown; readonly own: string },
): Promise<ActionAnswer | null> {
  const action = actionOf(route, actions);
  if (action === null) return null;
  const reason = misdirected(cluster.meant, cluster.own);
  return reason === null ? action() : { ok: false, reason, again: false };
}

function actionOf(route: string, actions: AdminActions): Action | null {
  const [path, query] = splitUrl(route);
  if (path === '/transfer') return async () => actions.transfer(query.get('to') ? Number(query.get('to')) : undefined);
  if (path === '/certificate/renew') return actions.renewCertificate ?? null;
  const match = /^\/members\/(\d)\/(replace|add|promote|remove|hand-over)$/.exec(path);
  if (match === null) return null;
  const replica = Number(match[1]);
  if (match[2] === 'replace') return () => actions.replace(replica);
  const change = changeOf(match[2] ?? '', replica, query);
  return change === null ? null : () => actions.change(change, query.has('dryRun'));
}

function splitUrl(url: string): readonly [string, URLSearchParams] {
  const [path = '/', query = ''] = url.split('?', 2);
  return [path, new URLSearchParams(query)];
}

function changeOf(kind: string, replica: number, query: URLSearchParams): MemberChange | null {
  switch (kind) {
    case 'add':
      return { type: 'add', replica, address: query.get('address') ?? '' };
    case 'hand-over': {
      const to = query.get('to') ?? '';
      return /^\d$/.test(to) ? { type: 'replace', replica, by: Number(to) } : null;
    }
    case 'promote':
    case 'remove':
      return { type: kind, replica };
    default:
      return null;
  }
}
