import { protocolVersion, protocolVersionOldest } from '@kimberlite/base';
import { createClientCodec, type StatusRow } from '@kimberlite/wire/client';
import type { Credential } from '../session/credentials.ts';
import { randomClientId } from '../transport/random-client-id.ts';
import { awaitsDnsText, lookupWaitMaxMs, type Platform } from '../transport/socket.ts';
import { timerMsMax } from '../transport/timers.ts';

export type StatusAnswer =
  | { readonly ok: true; readonly row: StatusRow }
  | { readonly ok: false; readonly trouble: string; readonly timedOut?: true };

/** The prefix of the problem that is reported for a node that has refused the token. */
export const unauthenticatedPrefix = 'Unauthenticated: ';

/** Interval between checks whether a dial is still waiting for DNS. */
const dnsCheckMs = 100;

/** Asks the node at a URL for its row, on a connection of its own. The timeout restarts while DNS stalls the dial. */
export function requestStatus(
  platform: Platform,
  credential: Credential,
  url: string,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<StatusAnswer> {
  const codec = createClientCodec({ crc32: platform.crc32 });
  return new Promise((resolve) => {
    let done = false;
    const end = (answer: StatusAnswer): void => {
      if (done) return;
      done = true;
      cancelTimeout();
      signal.removeEventListener('abort', aborted);
      void socket.close().then(() => resolve(answer));
    };
    const aborted = (): void => end({ ok: false, trouble: 'cancelled' });
    signal.addEventListener('abort', aborted);
    const cancelTimeout = startTimeout(platform, url, timeoutMs, (trouble) =>
      end({ ok: false, trouble, timedOut: true }),
    );
    const socket = platform.dial(url, {
      onOpen: () => {
        const client = randomClientId();
        const hello = { type: 'hello', protocolVersion, protocolVersionOldest, client, cluster: null } as const;
        // Send the status request together with the hello. A node understands both before a version is negotiated.
        socket.send(codec.encodeClientFrame([{ ...hello, ...credential.reveal() }, { type: 'status' }]));
      },
      onFrame: (frame) => {
        const messages = codec.decodeServerFrame(frame);
        if (!messages.ok) return end({ ok: false, trouble: messages.error.message });
        for (const message of messages.value) {
          if (message.type === 'status') return end({ ok: true, row: message.row });
          if (message.type !== 'error') continue;
          const prefix = message.code === 'unauthenticated' ? unauthenticatedPrefix : '';
          return end({ ok: false, trouble: prefix + message.message });
        }
      },
      onClose: (reason) => end({ ok: false, trouble: reason }),
    });
  });
}

/** Returns a function that cancels the timeout. */
function startTimeout(
  { awaitsDns }: Platform,
  url: string,
  timeoutMs: number,
  expired: (why: string) => void,
): () => void {
  const expire = (): void => expired(awaitsDns(url) ? awaitsDnsText : `no answer within ${timeoutMs} ms`);
  const delayMs = Math.min(timeoutMs, timerMsMax);
  const lookupUntilMs = performance.now() + lookupWaitMaxMs;
  let timer = setTimeout(expire, delayMs);
  const check = setInterval(() => {
    if (!awaitsDns(url) || performance.now() > lookupUntilMs) return;
    clearTimeout(timer);
    timer = setTimeout(expire, delayMs);
  }, dnsCheckMs);
  return () => {
    clearTimeout(timer);
    clearInterval(check);
  };
}
