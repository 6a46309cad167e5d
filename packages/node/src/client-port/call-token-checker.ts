import { type Caller, err, ok, visitorAt } from '@kimberlite/base';
import type { TokenCheck, TokenVerdict } from '@kimberlite/host';
import { expire } from '@kimberlite/node-base/expire';
import type { Fleet } from '../fleet/fleet.ts';
import type { Source } from '../network/client/source.ts';
import { type Authenticator, type LoginResult, notJwtMessage } from '../security/authenticator.ts';
import { foreignCaller, vouchedCaller } from '../fleet/relay.ts';

/** Signatures that one connection has checked at a time. They share Node's thread pool with the log's writes. */
const signaturesMax = 16;
/**
 * The longest wait for one group of signature checks before the next group starts. A slower check is probably waiting
 * for the identity provider, and uses no thread.
 */
const signaturesMs = 20;
/**
 * The longest wait for a token's check, during which the connection's other calls wait too. It exceeds the verifier's
 * wait for a token's issue time.
 */
const waitMsMax = 1_000;

const refuse = (message: string): TokenVerdict => err({ code: 'Unauthenticated', message });

/**
 * Checks the expiry again. A relay resends calls through a failover, so one can arrive long after its node has checked
 * the token.
 */
const unexpired = (caller: Caller): TokenVerdict =>
  Date.now() < caller.expiresAtMs ? ok(caller) : refuse('the token has expired; get a new one');

/** Verifies tokens that are attached to individual calls, as opposed to a connection's login token. */
export class CallTokenChecker {
  private readonly authenticator: Pick<Authenticator, 'login'>;
  private readonly fleet: Pick<Fleet, 'mayActFor'>;

  constructor(authenticator: Pick<Authenticator, 'login'>, fleet: Pick<Fleet, 'mayActFor'>) {
    this.fleet = fleet;
    this.authenticator = authenticator;
  }

  /**
   * Verifies each of `tokens` and stores the result in `verdicts`. The caller must await each yielded promise before it
   * resumes the generator.
   */
  *check({ tokens, verdicts }: TokenCheck, source: Source): Generator<Promise<unknown>, void> {
    const started: Promise<unknown>[] = [];
    for (const token of tokens) {
      const verdict = this.verdictOn(token, source);
      if (!(verdict instanceof Promise)) verdicts.set(token, verdict);
      else if (started.push(verdict.then((settled) => verdicts.set(token, settled))) % signaturesMax === 0)
        yield Promise.race([Promise.all(started.slice(-signaturesMax)), expire(signaturesMs)]);
    }
    // Wait in short steps and count those, so that a stall of the process does not use up the time.
    for (let waitedMs = 0; verdicts.size < tokens.size && waitedMs < waitMsMax; waitedMs += 5 * signaturesMs)
      yield Promise.race([Promise.all(started), expire(5 * signaturesMs)]);
  }

  private verdictOn(token: string, { address, relayKey, cluster }: Source): TokenVerdict | Promise<TokenVerdict> {
    if (token === '') return ok(visitorAt(address));
    if (cluster !== undefined && relayKey !== undefined && token.startsWith(relayKey)) {
      const caller = foreignCaller(token.slice(relayKey.length), (tenantId) => this.fleet.mayActFor(cluster, tenantId));
      return caller === null
        ? refuse(`the actions of cluster ${cluster} may no longer call this tenant`)
        : unexpired(caller);
    }
    const vouched = vouchedCaller(token, relayKey);
    if (vouched !== null) return unexpired(vouched);
    const login = this.authenticator.login(token, address);
    return login instanceof Promise ? login.then(verdictOf) : verdictOf(login);
  }
}

/**
 * Maps a login's caller to its per-call form. Reusing one object lets caches that are keyed by the caller's identity
 * hit.
 */
const callers = new WeakMap<Caller, Caller>();

function verdictOf(login: LoginResult): TokenVerdict {
  if (!login.ok) {
    const { code, message } = login.error;
    return code === 'unauthenticated' ? refuse(message) : err({ code: 'Overloaded', message });
  }
  if (login.value.credentials === undefined) return refuse(notJwtMessage);
  const { caller: holder, isVerified } = login.value.credentials;
  // A node without authentication believes the subject of a call's token and grants it every right, as it does for a
  // connection's token.
  const caller: Caller =
    callers.get(holder) ??
    (isVerified ? { isPerCall: true, ...holder } : { ...holder, role: 'admin', tenantId: 'all', tables: null });
  callers.set(holder, caller);
  return ok(caller);
}
