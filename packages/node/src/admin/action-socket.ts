import { replicaUrl } from '@kimberlite/wire';
import { WebSocket } from 'ws';
import { type ActionAnswer, actionHeader } from './admin-actions.ts';
import { closeGraceMs, dialOptions, handshakeTimeoutMs } from '../network/socket-limits.ts';
import type { LoadedCredentials } from '../security/loaded-credentials.ts';

// Operator actions over the client port: one text message with the admin route, one JSON answer. A WebSocket passes the
// same balancers and tunnels as a client, and a dial that fails is known to have changed nothing.

export const actionPath = '/admin';

export const isDeployRoute = (route: string): boolean => route.startsWith('/releases/');

type Answer = ActionAnswer | LoadedCredentials;

/** Runs the action of an admin route for the cluster that the caller named. Null: there is no such route. */
export type Act = (route: string, cluster: unknown) => Promise<Answer | null>;

/** How long an action's connection may stay open: longer than the primary waits for a quorum. */
export const actionTimeoutMs = 15_000;

export function serveAction(socket: WebSocket, cluster: unknown, act: Act): void {
  let deadline: NodeJS.Timeout | undefined;
  const endWithin = (ms: number): void => {
    clearTimeout(deadline);
    deadline = setTimeout(() => socket.terminate(), ms).unref();
  };
  endWithin(2 * handshakeTimeoutMs);
  const reply = (answer: Answer | null): void => {
    socket.send(
      JSON.stringify(
        answer ?? {
          ok: false,
          reason: 'unknown action; check that this node runs the same release as the CLI',
          again: false,
        },
      ),
    );
    socket.close(1000);
    endWithin(closeGraceMs);
  };
  socket.on('error', () => socket.terminate());
  socket.once('close', () => clearTimeout(deadline));
  socket.once('message', (route: Buffer) => {
    endWithin(actionTimeoutMs);
    act(route.toString(), cluster).then(reply, (error: unknown) => reply({ ok: false, reason: String(error) }));
  });
}

export interface ActionRequest {
  /** The client endpoint of any node, or of a balancer. */
  readonly endpoint: string;
  readonly cluster: string;
  readonly replica: number;
  /** A route of the admin port, such as `/transfer`. */
  readonly route: string;
  readonly token?: string | undefined;
  /** The CAs to trust for a `wss://` endpoint, as PEM text. @default Node's own */
  readonly ca?: string | undefined;
}

export type ActionResult =
  | { readonly type: 'answered'; readonly json: string }
  /** `not-delivered`: the action did not run and may be sent again. `unknown`: it may have run. */
  | { readonly type: 'not-delivered' | 'unknown'; readonly reason: string };

/** Asks one replica to run an action. Never rejects. */
export function requestAction({ endpoint, cluster, replica, route, token, ca }: ActionRequest): Promise<ActionResult> {
  return new Promise((resolve) => {
    const headers = { [actionHeader]: cluster, ...(token !== undefined && { authorization: `Bearer ${token}` }) };
    const options = { ...dialOptions, handshakeTimeout: actionTimeoutMs, headers, ca };
    const socket = new WebSocket(replicaUrl(endpoint, replica, actionPath), options);
    let failure: 'not-delivered' | 'unknown' = 'not-delivered';
    let deadline: NodeJS.Timeout | undefined;
    const end = (result: ActionResult): void => {
      clearTimeout(deadline);
      resolve(result);
      socket.terminate();
    };
    const fail = (reason: string): void => end({ type: failure, reason });
    socket.on('error', (error) => fail(error.message));
    socket.once('close', () => fail('the connection was closed'));
    socket.once('open', () => {
      failure = 'unknown';
      deadline = setTimeout(() => fail(`no answer within ${actionTimeoutMs} ms`), actionTimeoutMs);
      socket.send(route);
    });
    socket.once('message', (data: Buffer, isBinary: boolean) => {
      // An older node takes any path for a client, and rejects the text message with a binary error frame.
      if (isBinary) end({ type: 'not-delivered', reason: 'the node runs an older release' });
      else end({ type: 'answered', json: data.toString() });
    });
  });
}
