import { err, ok, type Result } from '@kimberlite/base';
import { type ChangingAuthorities, describeError, type Platform, type Socket } from './socket.ts';
import { inBackground } from './timers.ts';

/** Certificates in PEM format. */
export type Authorities = string | Uint8Array | readonly (string | Uint8Array)[];

/** The result of the `tls.ca` function is reused for this long, so that a burst of dials calls it only once. */
const reuseMs = 1000;
/** How long a dial waits for a slow function before it uses the previous result. */
const waitMs = 100;
/** The timeout of one call of the `tls.ca` function. */
const callTimeoutMs = 10_000;

/** Returns the certificates as one PEM text, or a description of why the value is not valid. */
export function parseAuthorities(value: unknown): Result<string, string> {
  const texts = [value].flat().map((pem) => (ArrayBuffer.isView(pem) ? new TextDecoder().decode(pem) : String(pem)));
  const isPem = texts.length > 0 && texts.every((text) => /-----BEGIN (\w+ )?CERTIFICATE-----/.test(text));
  return isPem
    ? ok(texts.join('\n'))
    : err('not a certificate in PEM format; pass the contents of ca.pem, not its path');
}

/** The authorities that a `tls.ca` function returned last. A failed call keeps the previous ones. */
export class AuthoritySource implements ChangingAuthorities {
  problem: string | null = null;
  private readonly read: () => unknown;
  private ca: string | undefined;
  private reading: Promise<void> | null = null;
  private readAtMs = -Infinity;

  constructor(read: () => unknown) {
    this.read = read;
  }

  get isEmpty(): boolean {
    return this.ca === undefined;
  }

  dialling(dial: Platform['dial']): Platform['dial'] {
    return (endpoint, listener) => {
      let socket: Socket | undefined;
      let isWaiting = true;
      const giveUp = async (reason: string): Promise<void> => {
        if (isWaiting) queueMicrotask(() => listener.onClose(reason));
        isWaiting = false;
      };
      const onClose = (reason: string): void =>
        listener.onClose(this.problem === null ? reason : `${reason} (${this.problem})`);
      void this.refresh().then(() => {
        if (this.ca === undefined) return giveUp(this.problem ?? 'there is no CA');
        if (isWaiting) socket = dial(endpoint, { ...listener, onClose }, this.ca);
        return undefined;
      });
      return {
        send: (frame) => socket?.send(frame),
        unsentBytes: () => socket?.unsentBytes() ?? 0,
        close: () => socket?.close() ?? giveUp('closed while waiting for the tls.ca function'),
      };
    };
  }

  private async refresh(): Promise<void> {
    if (performance.now() - this.readAtMs < reuseMs) return;
    this.reading ??= this.call().finally(() => {
      this.reading = null;
      this.readAtMs = performance.now();
    });
    if (this.ca === undefined) return this.reading;
    await Promise.race([this.reading, new Promise<void>((resolve) => inBackground(resolve, waitMs))]);
  }

  private async call(): Promise<void> {
    this.problem ??= 'the tls.ca function has not returned';
    const result = await new Promise<unknown>((resolve, reject) => {
      const timer = inBackground(() => reject(new Error(`no result within ${callTimeoutMs} ms`)), callTimeoutMs);
      Promise.resolve()
        .then(() => this.read())
        .then(resolve, reject)
        .finally(() => clearTimeout(timer));
    }).then(ok, err);
    if (!result.ok) {
      this.problem = `the tls.ca function failed: ${describeError(result.error)}`;
      return;
    }
    const parsed = parseAuthorities(result.value);
    if (parsed.ok) this.ca = parsed.value;
    this.problem = parsed.ok ? null : `the result of the tls.ca function is ${parsed.error}`;
  }
}
