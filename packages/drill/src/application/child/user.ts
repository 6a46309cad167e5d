import { KimberliteError, type LiveCall, type SubscribeOptions } from '@kimberlite/client';
import { encodeInput } from '@kimberlite/client/internal';
import type { User } from '@kimberlite/client/workload';
import type { UserCall } from '../record.ts';
import { Accounts } from './accounts.ts';
import { type Answer, Browser, pathInTenant, RequestError } from './browser.ts';
import type { ChannelHistories } from './channel-history.ts';
import { connectTo, describe, type Drill, type Reader, show, type TokenSource } from './context.ts';
import { Activity, callSites, fault, placeOf } from './faults.ts';
import { FollowedQuery } from './followed-query.ts';
import { checkAnswer, type Ending, endingOfError, endingOfValue, routeName, showBody } from './outcomes.ts';
import { randomFor } from './random.ts';
import { checkKeys } from './shape.ts';
import { UserChannels } from './user-channels.ts';

/** The most live queries that one user follows, which is more than a page shows at once. */
const followedMax = 32;
/**
 * The most calls that may be pending. A step that does not await its calls would otherwise fill the memory during an
 * outage.
 */
const pendingMax = 10_000;

/** What all users share. */
export interface Site {
  readonly drill: Drill;
  readonly seed: number;
  readonly authPath: string;
  readonly stepPlace: string;
  readonly histories: ChannelHistories;
  /**
   * The names of the functions that have answered a call. If such a function is not found later, the workload is not
   * blamed for a wrong name.
   */
  readonly known: Set<string>;
}

type Callable = ((input: unknown, options?: unknown) => Promise<unknown>) & { live(input: unknown): LiveCall<unknown> };

/** An object with a member for each name, except those that promises and JSON look for. */
const byName = <T>(member: (name: string) => unknown): T =>
  new Proxy(
    {},
    { get: (_, name) => (typeof name === 'string' && name !== 'then' && name !== 'toJSON' ? member(name) : undefined) },
  ) as T;

/** Makes and records one user's calls. */
export class RunningUser {
  /** The `User` object that is passed to the workload module's code. */
  readonly handle: User;
  readonly activity = new Activity();
  /** The user's open live queries, with the least recently used first. */
  readonly followed = new Map<string, FollowedQuery>();
  readonly channels: UserChannels;
  private readonly site: Site;
  private readonly browser: Browser;
  private token: TokenSource | undefined;
  private connection: ReturnType<typeof connectTo> | undefined;

  constructor(site: Site, index: number) {
    this.site = site;
    this.browser = new Browser(index);
    this.channels = new UserChannels(site.drill, site.histories, index);
    this.handle = {
      index,
      random: randomFor(site.seed, index),
      api: byName((name) => this.member(name)),
      live: byName((name) => this.offer((input: unknown) => this.follow(name, input), `live.${name}`)),
      fetch: this.offer(async (path, init) => {
        const { body, status, headers } = await this.request(path, init);
        return new Response(body.length > 0 ? body : null, { status, headers });
      }),
      ...this.signIns(new Accounts((path, json) => this.request(path, { json }, true), site.authPath, index)),
    };
  }

  /** The member of `api` for one function or channel. */
  private member(name: string): unknown {
    const call = this.offer((input: unknown, options: unknown) => this.call(name, input, options), `api.${name}`);
    const open = this.offer((input: unknown, options?: SubscribeOptions) => {
      const about = { kind: 'function', name: `${name}.subscribe`, input: show(input) } as const;
      return this.channels.subscribe(name, input, options, (work) =>
        this.recorded(
          about,
          async () => work(await this.connected()),
          () => ({ outcome: 'ok', result: '' }),
        ),
      );
    }, `api.${name}.subscribe`);
    const subscribe: typeof open = (...args) => {
      const opening = open(...args);
      // The SDK's `subscribe` returns no promise, so a step need not await this one. Its failure is recorded.
      opening.catch(() => {});
      return opening;
    };
    return Object.assign(call, { subscribe });
  }

  private signIns(accounts: Accounts): Pick<User, 'signUp' | 'signIn' | 'signInAs' | 'signOut'> {
    const { cookies } = this.browser;
    let hasSession = false;
    const become = (token: TokenSource | undefined, isSession: boolean): void => {
      if (!isSession) cookies.clear();
      hasSession = isSession;
      this.token = token;
      this.disconnect();
    };
    return {
      signUp: this.offer(async (options = {}) => {
        if (hasSession) cookies.clear();
        const { account, token } = await accounts.signUp(options);
        become(token, true);
        return account;
      }),
      signIn: this.offer(async (account) => become(await accounts.signIn(account), true)),
      signInAs: this.offer(async (subject, options = {}) => {
        if (typeof subject !== 'string' || subject === '')
          throw new TypeError(`signInAs takes a user's id as text, but got ${describe(subject)}`);
        checkKeys("signInAs's second argument", options, ['role', 'claims']);
        const token = await this.site.drill.ask('token', { ...options, subject });
        become(async () => token, false);
      }),
      signOut: this.offer(async () => {
        try {
          if (hasSession) await accounts.signOut();
        } finally {
          become(undefined, false);
        }
      }),
    };
  }

  /**
   * Wraps a function that the workload module may call, and captures the call site, so that an error can cite the
   * module's line.
   */
  private offer<Args extends unknown[], T>(
    work: (...args: Args) => Promise<T>,
    functionName = '',
  ): (...args: Args) => Promise<T> {
    const { known, stepPlace } = this.site;
    return async (...args) => {
      const site = new Error();
      if (this.activity.pending >= pendingMax)
        fault(`a user of the workload has ${pendingMax} calls in flight; await them (${placeOf(site, stepPlace)})`);
      try {
        const value = await this.activity.during(() => work(...args));
        known.add(functionName);
        return value;
      } catch (error) {
        if (error instanceof KimberliteError && error.code === 'FunctionNotFound' && !known.has(functionName))
          fault(`the workload calls ${functionName}, but ${error.message} (${placeOf(site, stepPlace)})`);
        callSites.set(Object(error), site);
        throw error;
      }
    };
  }

  private async recorded<T>(
    about: Pick<UserCall, 'kind' | 'name' | 'input'>,
    work: () => Promise<T>,
    endingOf: (value: T) => Ending,
  ): Promise<T> {
    const { drill } = this.site;
    const startedAt = drill.now();
    const end = (ending: Ending): void =>
      drill.record({
        type: 'call',
        call: { user: this.handle.index, ...about, ...ending, startedAt, endedAt: drill.now() },
      });
    try {
      const value = await work();
      end(endingOf(value));
      return value;
    } catch (error) {
      if (error instanceof KimberliteError || error instanceof RequestError) end(endingOfError(error));
      throw error;
    }
  }

  private connected(): Promise<Reader> {
    this.connection ??= connectTo(this.site.drill, this.token ?? 'visitorToken').catch((error: unknown) => {
      this.connection = undefined;
      throw error;
    });
    return this.connection;
  }

  private async functionOf(name: string): Promise<Callable> {
    const { client, tenantId } = await this.connected();
    const found = client.tenant(tenantId).functions()[name];
    if (found === undefined) throw new TypeError(`"${name}" is not a valid name for a function`);
    return found as Callable;
  }

  private disconnect(): void {
    for (const query of this.followed.values()) query.close();
    this.followed.clear();
    this.channels.close();
    void this.connection?.then(({ client }) => client.close()).catch(() => {});
    this.connection = undefined;
  }

  private call(name: string, input: unknown, options: unknown): Promise<unknown> {
    return this.recorded(
      { kind: 'function', name, input: show(input) },
      async () => (await this.functionOf(name))(input, options),
      endingOfValue,
    );
  }

  private async follow(name: string, given: unknown): Promise<unknown> {
    const key = `${name} ${encodeInput(given)}`;
    const input = structuredClone(given);
    const query = await this.functionOf(name);
    const earlier = this.followed.get(key);
    const followed =
      earlier ??
      new FollowedQuery(this.site.drill, {
        user: this.handle.index,
        name,
        input,
        live: query.live(input),
        callFresh: () => query(input),
      });
    this.followed.delete(key);
    this.followed.set(key, followed);
    try {
      // Record the wait for a live query's first result as a call.
      return await (earlier?.value() ??
        this.recorded({ kind: 'function', name, input: show(input) }, () => followed.value(), endingOfValue));
    } finally {
      for (const [oldest, each] of this.followed) {
        if (this.followed.size <= followedMax) break;
        if (each.isLoading) continue;
        each.close();
        this.followed.delete(oldest);
      }
    }
  }

  /**
   * Sends an HTTP request and records the call. The inputs and successful results of sign-in routes are not recorded,
   * because they hold credentials.
   */
  private async request(
    url: string | URL,
    { json, ...init }: Parameters<User['fetch']>[1] = {},
    isSignIn = false,
  ): Promise<Answer> {
    const { drill, authPath } = this.site;
    if (!/^(\/|https?:)/.test(String(url)))
      throw new TypeError(`fetch takes a path such as /api/orders, but got ${describe(url)}`);
    // Ignore the URL's host, because an absolute link may point to the production site.
    const parsed = new URL(url, 'http://localhost');
    const { pathname, search, searchParams } = parsed;
    const request = new Request(
      parsed,
      json === undefined
        ? init
        : { method: 'POST', ...init, body: new Blob([JSON.stringify(json)], { type: 'application/json' }) },
    );
    const [{ method, headers }, body] = [request, Buffer.from(await request.arrayBuffer())];
    const isPrivate = isSignIn || pathname.startsWith(`${authPath}/`);
    const target = await drill.ask('target');
    const token = (isPrivate ? undefined : await this.token?.()) ?? target.visitorToken;
    if (token !== undefined && !headers.has('authorization')) headers.set('authorization', `Bearer ${token}`);
    const name = routeName(method, pathname);
    const parts = [
      name.includes(':id') && show(pathname),
      search && show(Object.fromEntries(searchParams)),
      showBody({ headers, body }),
    ];
    const outgoing = { method, path: pathInTenant(parsed, target), headers, body, signal: init.signal ?? undefined };
    return this.recorded(
      { kind: 'route', name, input: isPrivate ? '' : parts.filter(Boolean).join(' ') },
      async () => checkAnswer(name, await this.browser.send(target, outgoing)),
      (answer) =>
        answer.status < 400
          ? { outcome: 'ok', result: isPrivate ? '' : showBody(answer) }
          : { outcome: 'refused', code: String(answer.status), result: showBody(answer) },
    );
  }
}
