import type { SubscribeOptions, ChannelSubscription } from '../functions/function-types.ts';
import { type Subscribed, subscribe } from '../functions/subscription.ts';
import type { Login } from './logins.ts';

/**
 * A client's subscriptions to channels, through its changes of login. For the same user they continue at their
 * positions. For another they start anew, and show nothing that the last one received.
 */
export class Subscriptions {
  readonly #open = new Set<Subscribed>();
  readonly #whenShown: (show: () => void) => void;
  /** The login that they use. Undefined while the token function has yet to name the next login's user. */
  #login: Login | undefined;
  #identity: Login['identity'];

  constructor(login: Login, whenShown: (show: () => void) => void) {
    this.#login = login;
    this.#identity = login.identity;
    this.#whenShown = whenShown;
  }

  add(name: string, input: string, options: SubscribeOptions | undefined): ChannelSubscription {
    let added: Subscribed | undefined = undefined;
    const closed = (): void => void (added && this.#open.delete(added));
    added = subscribe(name, input, options, { whenShown: this.#whenShown, closed });
    this.#open.add(added);
    added.use(this.#login?.calls);
    return added.subscription;
  }

  /** With `keepsShown`, they keep their snapshots while the user is unknown. */
  loginChanged(login: Login, keepsShown: boolean): void {
    const { identity } = login;
    const isKnown = identity !== undefined;
    // Before the first user is known, nothing can have arrived.
    const isOther = isKnown && this.#identity !== undefined && identity !== this.#identity;
    const next = isKnown || this.#identity === undefined ? login : undefined;
    const hasMoved = isOther || next !== this.#login;
    this.#login = next;
    if (isKnown) this.#identity = identity;
    for (const each of this.#open) {
      if (isOther || (!next && !keepsShown)) each.hide(isOther);
      if (hasMoved || (next && each.subscription.getSnapshot().error)) each.use(next?.calls);
    }
  }
}
