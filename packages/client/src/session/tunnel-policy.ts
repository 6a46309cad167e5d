import type { ReplicaId } from '@kimberlite/base';
import { ReconnectPolicy } from './reconnect-policy.ts';

// Browser bundles replace this file with `browser-tunnel-policy.ts` (`browser` in package.json), because a page
// connects through its site's one address and has no tunnels to choose from.

interface Given {
  readonly endpoint: string;
  /** The replica that last answered there. */
  replica: ReplicaId | null;
  isFailing: boolean;
}

/**
 * Prefers the given endpoints if there is one for each member, and the advertised ones have only failed. They are then
 * tunnels or addresses outside a NAT, and each dial of an advertised address, or through a silent node, would cost a
 * timeout.
 */
export class TunnelPolicy extends ReconnectPolicy {
  readonly #given = this.list().map((endpoint): Given => ({ endpoint, replica: null, isFailing: false }));
  #advertised: 'untried' | 'failing' | 'reached' = 'untried';
  #turn = 0;

  override welcomed(...[endpoint, welcome, nowMs]: Parameters<ReconnectPolicy['welcomed']>): void {
    const given = this.#find(endpoint);
    if (given !== undefined) Object.assign(given, { replica: welcome.replica, isFailing: false });
    else if (this.viaOf(endpoint) === null) this.#advertised = 'reached';
    super.welcomed(endpoint, welcome, nowMs);
  }

  override failed(endpoint: string, trouble: string, nowMs: number): void {
    const given = this.#find(endpoint);
    if (given !== undefined) given.isFailing = true;
    else if (this.#advertised === 'untried' && this.viaOf(endpoint) === null) this.#advertised = 'failing';
    super.failed(endpoint, trouble, nowMs);
  }

  override of(replica: ReplicaId, nowMs: number): string | null {
    const isKnown = this.#given.some((given) => given.replica === replica);
    const untried = isKnown ? undefined : this.#tunnels().find((given) => given.replica === null);
    return untried?.endpoint ?? super.of(replica, nowMs);
  }

  override next(except: string | null, nowMs: number): string | null {
    const tunnels = this.#tunnels();
    // Rotate among the tunnels alone if they reach a majority, because any majority has a node that knows the current
    // view.
    const isMajority = 2 * new Set(tunnels.map((given) => given.replica ?? given)).size > this.known().length;
    const others = isMajority ? tunnels.filter(({ endpoint }) => endpoint !== except) : [];
    return others[this.#turn++ % others.length]?.endpoint ?? super.next(except, nowMs);
  }

  /** The given endpoints that serve as tunnels and, as far as the client knows, still work. */
  #tunnels(): readonly Given[] {
    const hasTunnels = this.#advertised === 'failing' && this.#given.length >= this.known().length;
    return hasTunnels ? this.#given.filter(({ isFailing }) => !isFailing) : [];
  }

  #find(endpoint: string): Given | undefined {
    return this.#given.find((given) => given.endpoint === endpoint);
  }
}
