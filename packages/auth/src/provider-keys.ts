import type { KeyObject } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { backoffMs, err, ok, type Result } from '@kimberlite/base';
import { supportedKeys } from './algorithms.ts';
import { parseKeySet, fingerprintOf, type ProviderKey } from './keys.ts';
import { inert } from './quote.ts';

/** A key set as the provider sent it. */
export interface FetchedKeys {
  readonly text: string;
  /** Milliseconds since 1970. */
  readonly fetchedAtMs: number;
}

export interface ProviderKeysOptions {
  readonly url: string;
  /** How long after its fetch a key set admits logins. */
  readonly keepMs: number;
  /** The last key set of an earlier run. */
  readonly saved?: FetchedKeys | undefined;
  /** Called after each attempt, with null if it failed. */
  readonly onFetch?: (fetched: FetchedKeys | null) => void;
}

/** Bounds how long a key is trusted after a reachable provider has withdrawn it. */
const refreshMs = 60_000;
/** The pause after a failed fetch. It doubles with each failure, up to `retryMsMax`. */
const retryMs = 1000;
const retryMsMax = 30_000;
/** The shortest time between two fetches that logins cause, so that callers cannot flood the provider. */
const unknownKeyPauseMs = 5000;
/**
 * The pause between fetches while the provider is failing. It is short, so that logins resume soon after the provider
 * recovers.
 */
const failingPauseMs = 1000;
const fetchTimeoutMs = 5000;
/** How long after the start logins wait for a fetch to confirm the saved keys. It must fit a login's two seconds. */
const startWaitMs = 1000;
/** Real key sets take a few kilobytes. */
const responseBytesMax = 1_048_576;
/** Ids of withdrawn keys that are remembered. */
const withdrawnMax = 64;

async function download(url: string, closed: AbortSignal): Promise<Result<string, string>> {
  const request = new AbortController();
  const abort = (): void => request.abort();
  const timer = setTimeout(abort, fetchTimeoutMs).unref();
  closed.addEventListener('abort', abort);
  try {
    const headers = { accept: 'application/json, application/jwk-set+json' };
    // Follow no redirect, because it could lead to plain HTTP.
    const response = await fetch(url, { headers, redirect: 'manual', signal: request.signal });
    if (response.status !== 200) return err(`HTTP ${response.status}`);
    const chunks: Uint8Array[] = [];
    let bytes = 0;
    for await (const chunk of response.body ?? []) {
      bytes += chunk.length;
      if (bytes > responseBytesMax) return err(`the response is larger than ${responseBytesMax} bytes`);
      chunks.push(chunk);
    }
    return ok(new TextDecoder().decode(Buffer.concat(chunks)));
  } catch (error) {
    if (request.signal.aborted) return err(`no response within ${fetchTimeoutMs} ms`);
    const { code, message } = ((error as Error).cause ?? error) as NodeJS.ErrnoException;
    return err(inert(String(code ?? message)));
  } finally {
    clearTimeout(timer);
    closed.removeEventListener('abort', abort);
    abort();
  }
}

/** An identity provider's keys. They are fetched ahead of any login, and kept while the provider is unreachable. */
export class ProviderKeys {
  private readonly options: ProviderKeysOptions;
  private readonly closing = new AbortController();
  private readonly started: Promise<unknown>;
  private keys: readonly ProviderKey[] = [];
  private pems: ReadonlySet<string> = new Set();
  private withdrawn: readonly string[] = [];
  private fetchedAtMs: number | null = null;
  private failure: string | null = null;
  private failures = 0;
  private fetching: Promise<void> | null = null;
  private demandedAtMs = Number.NEGATIVE_INFINITY;
  private timer: NodeJS.Timeout | undefined;

  /** Starts to fetch. Call `close` after use. */
  constructor(options: ProviderKeysOptions) {
    this.options = options;
    const { saved } = options;
    const keys = saved && parseKeySet(saved.text);
    if (saved !== undefined && keys?.ok) this.use(keys.value, saved.fetchedAtMs);
    this.started = Promise.race([this.refresh(), sleep(startWaitMs, undefined, { ref: false })]);
  }

  /**
   * When the keys stop admitting logins unless a fetch succeeds, in milliseconds since 1970. Null without a key set.
   */
  get expiresAtMs(): number | null {
    return this.fetchedAtMs === null ? null : this.fetchedAtMs + this.options.keepMs;
  }

  get ids(): readonly string[] {
    return this.keys.flatMap(({ id }) => id ?? []);
  }

  get admitsLogins(): boolean {
    return this.isCurrent && this.keys.length > 0;
  }

  /** What is wrong with the latest fetch, or null. */
  get problem(): string | null {
    if (this.failure !== null) return `cannot fetch the identity provider's keys (${this.failure})`;
    const isEmpty = this.isCurrent && this.keys.length === 0;
    return isEmpty ? `the identity provider publishes no usable signing key (${supportedKeys})` : null;
  }

  /** False once the provider has withdrawn the key. An outage does not change it. */
  has(key: KeyObject): boolean {
    return this.pems.has(fingerprintOf(key));
  }

  /**
   * The keys that may have signed a token with this header. None means that the provider does not have the key; an
   * error means that the node cannot tell now.
   */
  async find(id: unknown, algorithm: string): Promise<Result<readonly KeyObject[], string>> {
    await this.started;
    const named = (): readonly ProviderKey[] =>
      this.isCurrent
        ? this.keys.filter((key) => (id === undefined ? key.algorithms.includes(algorithm) : key.id === id))
        : [];
    // Start an overdue refresh, because timers stand still while a machine is suspended. The login does not wait for
    // the refresh, because the provider may be down.
    if (this.failure === null && this.ageMs > 2 * refreshMs) void this.refresh();
    if (named().length === 0) {
      const isFresh = await this.demand();
      const isGone = this.isCurrent && this.withdrawn.some((known) => known === id);
      if (named().length === 0 && !isGone) {
        if (this.failure !== null) return err(`${this.problem}; check the provider and authJwksUrl`);
        if (!isFresh) return err("the token's key id is unknown; the keys will be fetched again");
      }
    }
    return ok(named().flatMap(({ key, algorithms }) => (algorithms.includes(algorithm) ? key : [])));
  }

  /** Resolves after a fetch that began after this call. Never rejects. */
  async reload(): Promise<void> {
    await this.fetching;
    await this.refresh();
  }

  /** Fetches now, or joins the fetch that is running. */
  private refresh(): Promise<void> {
    if (this.closing.signal.aborted) return Promise.resolve();
    this.fetching ??= this.fetch().finally(() => {
      this.fetching = null;
    });
    return this.fetching;
  }

  close(): void {
    this.closing.abort();
    clearTimeout(this.timer);
  }

  /**
   * The time since the last fetch, as an absolute value, so that a clock that was set back cannot keep a key set valid
   * for good.
   */
  private get ageMs(): number {
    return Math.abs(Date.now() - (this.fetchedAtMs ?? Number.NEGATIVE_INFINITY));
  }

  private get isCurrent(): boolean {
    return this.ageMs < this.options.keepMs;
  }

  /** Fetches for a login. Resolves to false if it is too soon for that. */
  private async demand(): Promise<boolean> {
    if (this.fetching === null) {
      const pauseMs = this.failure === null ? unknownKeyPauseMs : failingPauseMs;
      if (Math.abs(Date.now() - this.demandedAtMs) < pauseMs) return false;
      this.demandedAtMs = Date.now();
    }
    await this.refresh();
    return true;
  }

  private async fetch(): Promise<void> {
    const { url, keepMs, onFetch } = this.options;
    clearTimeout(this.timer);
    const text = await download(url, this.closing.signal);
    if (this.closing.signal.aborted) return;
    const keys = text.ok ? parseKeySet(text.value) : text;
    const fetchedAtMs = Date.now();
    if (keys.ok) this.use(keys.value, fetchedAtMs);
    this.failure = keys.ok ? null : keys.error;
    this.failures = this.problem === null ? 0 : this.failures + 1;
    const delayMs =
      this.failures === 0
        ? Math.min(refreshMs, keepMs / 2)
        : backoffMs(retryMs, this.failures - 1, { maxMs: retryMsMax });
    this.timer = setTimeout(() => void this.refresh(), delayMs).unref();
    onFetch?.(text.ok && keys.ok ? { text: text.value, fetchedAtMs } : null);
  }

  private use(keys: readonly ProviderKey[], fetchedAtMs: number): void {
    const ids = new Set(keys.map(({ id }) => id));
    const known = [...this.withdrawn, ...this.ids];
    this.withdrawn = known.filter((id) => !ids.has(id)).slice(-withdrawnMax);
    this.keys = keys;
    this.pems = new Set(keys.map(({ key }) => fingerprintOf(key)));
    this.fetchedAtMs = fetchedAtMs;
  }
}
