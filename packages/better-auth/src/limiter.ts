import { AsyncLocalStorage } from 'node:async_hooks';
import { createHmac } from 'node:crypto';
import type { Auth, BetterAuthOptions } from 'better-auth';
import { getIP } from 'better-auth/api';
import { MemoryCounts, sharedCounts } from './counts.ts';
import { type Limit, limitsOf, type Rule } from './limit-rules.ts';
import { Turns } from './turns.ts';
import type { Visit } from './visit.ts';

type RateLimit = NonNullable<BetterAuthOptions['rateLimit']>;

/**
 * After a success, an account is exempt for this long from the limit on failures at its IP address, which other users
 * may have exhausted.
 */
const sparedMs = 30 * 86_400_000;

/**
 * Holds the current request's admission check, which resolves with the rule that better-auth is to apply, or throws
 * `Limited`.
 */
const admissions = new AsyncLocalStorage<(rule: Rule) => Promise<Rule | false>>();

class Limited extends Error {
  readonly response: Response;

  constructor(endMs: number) {
    super('Too many requests. Please try again later.');
    const seconds = String(Math.max(1, Math.ceil((endMs - Date.now()) / 1000)));
    const headers = { 'retry-after': seconds, 'x-retry-after': seconds };
    this.response = Response.json({ message: this.message }, { status: 429, statusText: 'Too Many Requests', headers });
  }
}

/**
 * Adds a last rule, which passes a request to the `Limiter`. The application's own rules and storage stay with
 * better-auth.
 */
export function withLimiter(given: RateLimit = {}): RateLimit {
  const enabled = given.enabled ?? true;
  if (given.customStorage !== undefined) return { ...given, enabled };
  const last = (_: Request, rule: Rule) => admissions.getStore()?.(rule) ?? rule;
  return { ...given, enabled, customRules: { ...given.customRules, '/**': given.customRules?.['/**'] ?? last } };
}

/**
 * Whether a response counts towards the limit. A server error is not counted as the user's failure. A redirect counts
 * as both a success and a failure, because a hook can answer either with one.
 */
const isCounted = ({ counts }: Limit, status: number): boolean =>
  counts === 'all' || (counts === 'successes' ? status < 400 : status >= 300 && status < 500);

/**
 * Applies the limits of `limit-rules.ts`. A request is counted only once its outcome is known, so concurrency is capped
 * at the remaining allowance: with two failures left, two requests run and the rest wait. A burst of guesses thus
 * cannot exceed the limit, and a burst of correct passwords is delayed but not refused.
 */
export class Limiter {
  private readonly local = new MemoryCounts();
  private readonly spared = new MemoryCounts();
  private readonly turns = new Turns();

  async handle(auth: Auth, tenantId: number, visit: Visit): Promise<Response> {
    const { adapter, options, rateLimit, secret, logger, createAuthCookie } = await auth.$context;
    const warn = (error: unknown): void => logger.warn('a rate limit is counted on this node only', error);
    const counts = rateLimit.storage === 'database' ? sharedCounts(adapter, this.local, warn) : this.local;
    const scope = `${tenantId} ${getIP(visit.request, options)} `;
    const keyOf = (name: string): string =>
      createHmac('sha256', secret)
        .update(scope + name)
        .digest('base64url');
    const taken: { readonly limit: Limit; readonly end: () => void }[] = [];
    const sparedKeyOf = ({ name, spares }: Limit): string => keyOf(`${name} ${spares}`);

    const take = async (limit: Limit): Promise<void> => {
      if (limit.spares && this.spared.read(sparedKeyOf(limit))) return;
      const key = keyOf(limit.name);
      let endMs = 0;
      const end = await this.turns.take(key, async () => {
        const found = await counts.read(key);
        endMs = found?.endMs ?? 0;
        return Math.min(limit.max - (found?.count ?? 0), limit.runningMax ?? Infinity);
      });
      if (end === null) throw new Limited(endMs);
      taken.push({ limit, end });
    };
    const count = async (limit: Limit, status: number): Promise<void> => {
      if (isCounted(limit, status)) await counts.add(keyOf(limit.name), limit.amount ?? 1, limit.window * 1000);
      else if (limit.spares && status < 300) this.spared.add(sparedKeyOf(limit), 1, sparedMs);
    };

    const admit = async (rule: Rule): Promise<Rule | false> => {
      const isChosen = Boolean(options.rateLimit?.max || options.rateLimit?.window);
      const isGeneral = !isChosen && rule.max === rateLimit.max && rule.window === rateLimit.window;
      const cookieNames = ['session_token', 'two_factor'].map((name) => createAuthCookie(name).name);
      const limits = limitsOf(visit, rule, isGeneral, cookieNames);
      for (const limit of limits ?? []) await take(limit);
      return limits === null && rule;
    };
    try {
      const response = await admissions.run(admit, auth.handler, visit.request);
      await Promise.all(taken.map(({ limit }) => count(limit, response.status)));
      return response;
    } catch (error) {
      if (error instanceof Limited) return error.response;
      await Promise.all(taken.map(({ limit }) => count(limit, 500)));
      throw error;
    } finally {
      for (const { end } of taken) end();
    }
  }
}
