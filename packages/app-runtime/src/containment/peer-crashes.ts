import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '@kimberlite/host';
import type { CrashNotice, NoticeReceiver } from '../ports/peer-notices.ts';

/**
 * The file that records which function a peer died in, as one line for each. If this node restarts before that peer
 * does, it must still refuse the function.
 */
const peerCrashFile = 'crashed-peers';

/**
 * How long calls to a function wait while a peer reports that its own run of that function might crash it. The wait
 * needs a limit, because a peer that hangs or loses power closes no connection. After the limit, the function may run
 * again, unless the peer had blamed it (`CrashNotice.isBlamed`). A blamed function is refused until a reload, and
 * `status` shows that.
 */
const holdMsMax = { unblamed: 3_000, blamed: 30_000 } as const;

interface PeerRun {
  readonly line: string;
  readonly isBlamed: boolean;
  readonly timer: NodeJS.Timeout;
  /** Whether it has outlasted `holdMsMax`. */
  isOverdue: boolean;
}

export function readLines(path: string | null): readonly string[] {
  try {
    return path === null ? [] : readFileSync(path, 'utf8').split('\n');
  } catch {
    return [];
  }
}

/** What the peers' watchdogs have reported. Functions are named as in `CrashNotice`. */
export class PeerCrashes implements NoticeReceiver {
  private readonly path: string | null;
  private readonly logger: Logger;
  private readonly changed: () => void;
  private readonly runs = new Map<number, PeerRun>();
  private deaths: readonly { readonly peer: number; readonly line: string }[];

  constructor(directory: string | null, logger: Logger, changed: () => void) {
    this.path = directory === null ? null : join(directory, peerCrashFile);
    this.logger = logger;
    this.changed = changed;
    this.deaths = readLines(this.path).flatMap((text) => {
      const [, peer, line] = /^(\d+) (.+)$/.exec(text) ?? [];
      return line === undefined ? [] : { peer: Number(peer), line };
    });
  }

  /** Whether a peer is in a run of this function that it may not survive. */
  isRunning(line: string): boolean {
    return [...this.runs.values()].some((run) => run.line === line && !run.isOverdue);
  }

  /** A replica that has died in this function, or is presumed to have. */
  victimOf(line: string): number | undefined {
    for (const [peer, run] of this.runs) if (run.line === line && run.isBlamed && run.isOverdue) return peer;
    return this.deaths.find((death) => death.line === line)?.peer;
  }

  /**
   * Applies a peer's notice. Its `died` list replaces this node's record of that peer's crashes. So if the peer was
   * only disconnected, the function that was presumed to have crashed it is allowed again.
   */
  received(peer: number, { running, isBlamed = false, died }: CrashNotice): void {
    if (running !== undefined) this.endRun(peer);
    if (typeof running === 'string') this.beginRun(peer, running, isBlamed);
    if (died !== undefined)
      this.save([...this.deaths.filter((death) => death.peer !== peer), ...died.map((line) => ({ peer, line }))]);
    this.changed();
  }

  /**
   * Handles the loss of the connection from a peer's watchdog. If the peer had blamed a running function, that function
   * is recorded as having crashed it.
   */
  lost(peer: number): void {
    const run = this.runs.get(peer);
    this.endRun(peer);
    if (run?.isBlamed === true) this.save([...this.deaths, { peer, line: run.line }]);
    this.changed();
  }

  forgetDeaths(): void {
    for (const [peer, run] of this.runs) if (run.isOverdue) this.endRun(peer);
    this.save([]);
  }

  private beginRun(peer: number, line: string, isBlamed: boolean): void {
    const expire = (): void => {
      run.isOverdue = true;
      this.changed();
    };
    const timer = setTimeout(expire, isBlamed ? holdMsMax.blamed : holdMsMax.unblamed).unref();
    const run: PeerRun = { line, isBlamed, timer, isOverdue: false };
    this.runs.set(peer, run);
  }

  private endRun(peer: number): void {
    clearTimeout(this.runs.get(peer)?.timer);
    this.runs.delete(peer);
  }

  private save(deaths: PeerCrashes['deaths']): void {
    if (deaths.length + this.deaths.length === 0) return;
    this.deaths = deaths;
    if (this.path === null) return;
    try {
      if (deaths.length === 0) rmSync(this.path, { force: true });
      else writeFileSync(this.path, deaths.map(({ peer, line }) => `${peer} ${line}\n`).join(''), { mode: 0o600 });
    } catch (error) {
      this.logger.write('warn', `cannot update ${peerCrashFile} in the data directory`, { error: String(error) });
    }
  }
}
