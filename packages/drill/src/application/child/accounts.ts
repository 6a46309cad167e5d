// Signs a user up and in through better-auth's routes.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Account, SignUpOptions } from '@kimberlite/client/workload';
import { type Answer, RequestError } from './browser.ts';
import { describe, type TokenSource } from './context.ts';
import { parseJson, showBody } from './outcomes.ts';
import { checkKeys } from './shape.ts';

/**
 * How long a refused request is retried. It spans two minutes, because the rate limits on sign-ups and mails count by
 * the minute.
 */
const retryMsMax = 130_000;
/** How long to wait for a verification mail. The action that sends it may need retries. */
const mailMsMax = 60_000;
/** A token serves the user's requests for this long, which is well within its life. */
const tokenReuseMs = 30_000;

type Send = (path: string, json?: unknown) => Promise<Answer>;

export class Accounts {
  private readonly send: Send;
  private readonly basePath: string;
  private readonly user: number;
  private signUps = 0;

  constructor(send: Send, basePath: string, user: number) {
    this.send = send;
    this.basePath = basePath;
    this.user = user;
  }

  async signUp(options: SignUpOptions): Promise<{ account: Account; token: TokenSource }> {
    checkKeys("signUp's argument", options, ['fields', 'link']);
    const fields = {
      name: `User ${this.user}`,
      email: `user-${this.user}-${++this.signUps}@example.com`,
      // The password does not follow from the drill's seed, because the account may be on a real cluster.
      password: `Aa1!${randomBytes(12).toString('base64url')}`,
      ...options.fields,
    };
    const { email, password } = fields;
    const created = await this.request(`${this.basePath}/sign-up/email`, fields);
    if (options.link !== undefined) await this.request(await linkFor(email, options.link));
    const token = (await this.session()) ?? (await this.signIn(fields));
    return { account: { id: String(Object(created).user?.id), email, password }, token };
  }

  async signIn(account?: Pick<Account, 'email' | 'password'>): Promise<TokenSource> {
    if (account !== undefined)
      await this.request(`${this.basePath}/sign-in/email`, { email: account.email, password: account.password });
    const token = await this.session();
    if (token === null)
      throw new Error(
        'the user has no session; pass an account to signIn, or complete the sign-in with user.fetch first',
      );
    return token;
  }

  async signOut(): Promise<void> {
    await this.request(`${this.basePath}/sign-out`, {});
  }

  /** Returns a source of tokens for the signed-in user, or null if the user's cookies hold no session. */
  private async session(): Promise<TokenSource | null> {
    const path = `${this.basePath}/kimberlite-token`;
    let token = await this.request(path);
    let renewedAt = performance.now();
    if (typeof token !== 'string') return null;
    return async () => {
      if (performance.now() - renewedAt > tokenReuseMs) {
        renewedAt = performance.now();
        const renewed = await this.send(path).then(
          ({ body }) => parseJson(body),
          () => null,
        );
        if (typeof renewed === 'string') token = renewed;
      }
      return String(token);
    };
  }

  /** Repeats a request that had no effect, and throws for a refusal. */
  private async request(path: string, json?: unknown): Promise<unknown> {
    for (const deadline = performance.now() + retryMsMax; ;) {
      try {
        return this.accept(path, await this.send(path, json));
      } catch (error) {
        if (!(error instanceof RequestError) || error.outcome !== 'not-applied') throw error;
        const waitMs = Math.max(250, error.retryAfterMs);
        if (performance.now() + waitMs > deadline) throw error;
        await sleep(waitMs);
      }
    }
  }

  private accept(path: string, answer: Answer): unknown {
    const [{ status }, json] = [answer, parseJson(answer.body)];
    if (status < 400) return json;
    let problem = `${path.split('?')[0]} answered ${showBody(answer) || status}`;
    if (status === 404 || status === 405)
      problem = `the application has no sign-in at ${this.basePath}; set the workload's authPath, or use signInAs`;
    if (Object(json).code === 'EMAIL_NOT_VERIFIED')
      problem = 'the application verifies addresses; give signUp a `link` that reads your mock of the mail provider';
    throw new RequestError(problem, String(status), 'refused');
  }
}

async function linkFor(email: string, link: NonNullable<SignUpOptions['link']>): Promise<string> {
  for (const deadline = performance.now() + mailMsMax; performance.now() < deadline; await sleep(50)) {
    const found = (await link(email)) ?? '';
    if (found === '') continue;
    if (/^(https?:\/)?\/\S+$/.test(found)) return found;
    throw new TypeError(`link must return only the URL in the mail, but returned ${describe(found)}`);
  }
  throw new RequestError(
    `no link for ${email} has arrived in ${mailMsMax / 1000} s; check that the application sends its mail to your mock`,
    'Timeout',
    'unknown',
  );
}
