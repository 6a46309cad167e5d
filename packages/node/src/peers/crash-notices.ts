import type { Duplex } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';
import { backoffMs } from '@kimberlite/base';
import { z } from 'zod';
import type {
  CrashNotice,
  NoticeReceiver,
  NoticeSender,
  NoticeTarget,
  RelayedNotice,
} from '@kimberlite/app-runtime/ports';

// While V8 runs out of memory in a function, the node's main thread can send nothing, and clients resend the call to
// the next primary. The watchdog's thread therefore has a connection of its own to each peer, on which it reports the
// function before the crash, so that the peers can refuse it. A node that has just started may serve before it has
// reached every peer, so each peer also passes its notices on, once. Under TLS the same connection carries pause
// notices, which a blocked main thread cannot send.

/** The maximum length of a notice, in characters. It fits the names of thousands of functions. */
const noticeLengthMax = 1_048_576;
/** The delay before a connection is dialled again doubles between these. */
const redialMs = { min: 100, max: 30_000 } as const;

/** Fields that a later release adds are ignored. */
const noticeSchema = z.object({
  running: z.string().nullable().optional(),
  isBlamed: z.boolean().optional(),
  died: z.array(z.string()).optional(),
});
const lineSchema = noticeSchema.extend({
  pauseMs: z.number().int().nonnegative().optional(),
  relayed: z.object({ peer: z.number().int().nonnegative(), notice: noticeSchema.nullable() }).optional(),
});

function parseNotice(line: string): z.infer<typeof lineSchema> | undefined {
  try {
    return lineSchema.safeParse(JSON.parse(line)).data;
  } catch {
    return undefined;
  }
}

export interface CrashNoticesOptions {
  readonly watchdog: NoticeSender;
  readonly pausing: (peer: number, pauseMs: number) => void;
  readonly crashes: NoticeReceiver;
  /** Gives null if the peer cannot be dialled now. Each `attempt` may take another of its addresses. */
  readonly findTarget: (peer: number, attempt: number, done: (target: NoticeTarget | null) => void) => void;
}

interface Outgoing {
  isDialled: boolean;
  failures: number;
  redial?: NodeJS.Timeout;
}

/** Keeps this node's watchdog connected to its peers, and reads the notices of theirs. */
export class CrashNotices {
  private readonly options: CrashNoticesOptions;
  private readonly outgoing = new Map<number, Outgoing>();
  private readonly incoming = new Map<number, Duplex>();
  /**
   * Whether the watchdog has application code to report on. If not, it dials only peers that use TLS, to send them
   * pause notices.
   */
  private isWatching = false;

  constructor(options: CrashNoticesOptions) {
    this.options = options;
    options.watchdog.whenWatching(() => {
      this.isWatching = true;
      for (const [peer, link] of this.outgoing) if (!link.isDialled) this.dial(peer, link);
    });
  }

  /** A peer that accepts notices has a new peer connection. */
  connected(peer: number, isEncrypted = false): void {
    this.disconnected(peer);
    const link = { isDialled: false, failures: 0 };
    this.outgoing.set(peer, link);
    if (this.isWatching || isEncrypted) this.dial(peer, link);
  }

  disconnected(peer: number): void {
    const link = this.outgoing.get(peer);
    this.outgoing.delete(peer);
    clearTimeout(link?.redial);
    if (link?.isDialled === true) this.options.watchdog.dial(peer, null, () => {});
  }

  announcePause(pauseMs: number): void {
    this.options.watchdog.announcePause(pauseMs);
  }

  /** Takes over an upgrade that this peer has signed. */
  accept(peer: number, socket: Duplex): void {
    this.incoming.get(peer)?.destroy();
    this.incoming.set(peer, socket);
    const decoder = new StringDecoder();
    let unread = '';
    socket.on('data', (bytes: Buffer) => {
      const lines = (unread + decoder.write(bytes)).split('\n');
      unread = lines.pop() ?? '';
      for (const notice of lines.map(parseNotice)) {
        if (notice === undefined) return void socket.destroy();
        if (notice.pauseMs !== undefined) this.options.pausing(peer, notice.pauseMs);
        else if (notice.relayed === undefined) this.heard(peer, notice);
        // Ignore a relayed notice if there is a direct connection to that peer, whose notices are more recent.
        else if (!this.incoming.has(notice.relayed.peer)) this.record(notice.relayed);
      }
      if (unread.length > noticeLengthMax) socket.destroy();
    });
    socket.on('error', () => {}).once('end', () => socket.destroy());
    socket.once('close', () => {
      if (this.incoming.get(peer) !== socket) return;
      this.incoming.delete(peer);
      this.heard(peer, null);
    });
    socket.write('HTTP/1.1 101 Switching Protocols\r\n\r\n');
  }

  private heard(peer: number, notice: CrashNotice | null): void {
    this.options.watchdog.relay({ peer, notice });
    this.record({ peer, notice });
  }

  private record({ peer, notice }: RelayedNotice): void {
    if (notice === null) this.options.crashes.lost(peer);
    else this.options.crashes.received(peer, notice);
  }

  private dial(peer: number, link: Outgoing): void {
    link.isDialled = true;
    const isCurrent = (): boolean => this.outgoing.get(peer) === link;
    const closed = (wasOpen: boolean): void => {
      if (!isCurrent()) return;
      link.failures = wasOpen ? 0 : link.failures + 1;
      clearTimeout(link.redial);
      const delayMs = backoffMs(redialMs.min, link.failures, { maxMs: redialMs.max });
      link.redial = setTimeout(() => this.dial(peer, link), delayMs).unref();
    };
    this.options.findTarget(peer, link.failures, (target) => {
      if (target === null) closed(false);
      else if (isCurrent()) this.options.watchdog.dial(peer, target, closed);
    });
  }
}
