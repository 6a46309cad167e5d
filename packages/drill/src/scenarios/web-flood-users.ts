import { Agent } from 'node:https';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Rig } from '../rig/rig.ts';
import { repeat } from './rigged.ts';
import { account } from './web-flood-sign-in.ts';
import { type Sent, send } from './web-flood-site.ts';

const pauseMs = 100;
/** The pause between two sign-ins, each of which computes a password's hash. */
const signInPauseMs = 500;

interface Reply {
  readonly result?: unknown;
  readonly user?: { readonly email: string };
  readonly release?: number;
  readonly error?: { readonly outcome?: string };
}

/** Signed-in users, who order and read their orders back, through `/v1/call` and through routes. */
export class Users {
  /** The ids of the acknowledged orders. Each has started one action. */
  readonly orders: number[] = [];
  readonly failures: string[] = [];
  /** The release of the module with which each node has last answered. */
  readonly releases = new Map<number, number>();
  requests = 0;
  signIns = 0;
  moves = 0;
  longestMs = 0;
  /** The node that is being restarted, from its SIGTERM until it has caught up. */
  restarting: number | null = null;
  private readonly rig: Rig;

  constructor(rig: Rig) {
    this.rig = rig;
  }

  /** Starts one user for each token and node, and returns a function that stops them. */
  start(tokens: readonly string[]): () => Promise<unknown> {
    const { rig } = this;
    const agent = new Agent({ keepAlive: true });
    const stops = rig.cluster.members.flatMap(({ replica }) =>
      tokens.map((token) =>
        repeat(rig, 1, async (time) => {
          const id = rig.nextRowId();
          const body = JSON.stringify({ id });
          const order = { line: time % 2 === 0 ? 'POST /orders' : 'POST /v1/call/order', body };
          const read = time % 2 === 0 ? { line: 'POST /v1/call/find', body } : { line: `GET /orders/${id}` };
          if (await this.succeeds(replica, { token, agent, ...order }, id)) {
            this.orders.push(id);
            await this.succeeds(replica, { token, agent, ...read }, id);
          }
          await sleep(pauseMs);
        }),
      ),
    );
    return () => Promise.all(stops.map((stop) => stop())).finally(() => agent.destroy());
  }

  /** Places one order beside those of the running users, and returns whether it succeeded. */
  async order(replica: number, token: string, id: number): Promise<boolean> {
    const isPlaced = await this.succeeds(replica, { line: 'POST /orders', token, body: JSON.stringify({ id }) }, id);
    if (isPlaced) this.orders.push(id);
    return isPlaced;
  }

  /** Signs up, and then keeps signing in at the nodes in turn. Returns a function that stops that. */
  async startSignIns(): Promise<() => Promise<unknown>> {
    const enter = (how: 'up' | 'in', replica: number): Promise<boolean> =>
      this.succeeds(
        replica,
        { line: `POST /api/auth/sign-${how}/email`, body: JSON.stringify(account) },
        account.email,
      );
    await enter('up', 0);
    return repeat(this.rig, 1, async (time) => {
      if (await enter('in', time % this.rig.cluster.members.length)) this.signIns++;
      await sleep(signInPauseMs);
    });
  }

  /**
   * Sends a user's request, and returns whether it succeeded. Orders have no idempotency key, so one that is resent
   * after a node has applied it fails as a duplicate.
   */
  private async succeeds(replica: number, sent: Sent, id: number | string): Promise<boolean> {
    const startMs = performance.now();
    const wasRestarting = this.restarting === replica;
    let [mayMove, problem] = [false, ''];
    try {
      const response = await send(this.rig, replica, sent).catch((error: NodeJS.ErrnoException) => {
        mayMove = ['ECONNREFUSED', 'ECONNRESET', 'EPIPE'].includes(error.code ?? '');
        throw error;
      });
      const body = await text(response);
      const { user, result = user?.email, release, error } = JSON.parse(body || '{}') as Reply;
      if (release !== undefined) this.releases.set(replica, release);
      mayMove = response.statusCode === 503 && error?.outcome === 'not-applied';
      if (response.statusCode !== 200 || result !== id) problem = `${response.statusCode} ${body.trim()}`;
    } catch (error) {
      problem = String(error);
    }
    this.longestMs = Math.max(this.longestMs, performance.now() - startMs);
    if (mayMove && (wasRestarting || this.restarting === replica)) {
      this.moves++;
      return this.succeeds((replica + 1) % this.rig.cluster.members.length, sent, id);
    }
    this.requests++;
    if (problem !== '') this.failures.push(`${sent.line} at node ${replica}: ${problem}`);
    return problem === '';
  }
}
