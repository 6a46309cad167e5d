import type { ClientId } from '@kimberlite/base';
import type { Messages, ServerMessage } from '@kimberlite/wire';
import type { AppliedEffects, AppliedOp, ConnectionId } from '../ports.ts';

export interface AppliedEffectsOptions {
  /** The state machine's, which alone can read its effects. */
  readonly messages: (effects: readonly unknown[]) => Messages;
  /** Who is connected to this node. */
  readonly clients: () => Iterable<readonly [ClientId, ConnectionId]>;
  /** The session that the client has now; undefined: none. */
  readonly sessionOf: (client: ClientId) => number | undefined;
  readonly mayReceive: (connection: ConnectionId, tenantId: number | undefined) => boolean;
  readonly tell: (connection: ConnectionId, message: ServerMessage) => void;
  readonly news: (topics: ReadonlySet<string>) => void;
  /** What is not about clients. */
  readonly shell: AppliedEffects;
}

/**
 * Executes what the state machine asks for beside the reply, once per committed op. Who is connected here is told here,
 * whether this is the primary or not, and never of an op that is applied again after a boot (pitfall 40): it may have been
 * told then. The checkpoints and the log are the replica's own affair (`vsr/src/execution/apply.ts`).
 */
export function runAppliedEffects(applied: AppliedOp, options: AppliedEffectsOptions): void {
  if (!applied.isOld) tellClients(applied.effects, options);
  options.shell.execute(applied);
}

function tellClients(effects: readonly unknown[], options: AppliedEffectsOptions): void {
  const { topics, notices } = options.messages(effects);
  options.news(topics);
  if (notices.length === 0) return;
  // Looked up once: an op may have thousands of notices, and there may be thousands of clients.
  const connections = connectionsBySession(options);
  for (const { session, tenantId, position, notice, message } of notices) {
    for (const connection of connections.get(session) ?? []) {
      if (!options.mayReceive(connection, tenantId)) continue;
      options.tell(connection, { type: 'notice', position, notice, message });
    }
  }
}

/** Clients that were registered by the same op have the same session. */
function connectionsBySession({ clients, sessionOf }: AppliedEffectsOptions): ReadonlyMap<number, ConnectionId[]> {
  const found = new Map<number, ConnectionId[]>();
  for (const [client, connection] of clients()) {
    const session = sessionOf(client);
    if (session === undefined) continue;
    const others = found.get(session);
    if (others === undefined) found.set(session, [connection]);
    else others.push(connection);
  }
  return found;
}
