import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '@kimberlite/host';
import type { CrashNotice } from './notice-thread.ts';

/** Each line has a replica's id and a function. A node that restarts before that replica does must still refuse the function. */
const peerCrashFile = 'crashed-peers';

export function readLines(path: string | null): readonly string[] {
  try {
    return path === null ? [] : readFileSync(path, 'utf8').split('\n');
  } catch {
    return [];
  }
}

/** What the peers' watchdogs have reported. Functions are named as in `CrashNotice`. */
export class PeerCrashes {
  private readonly path: string | null;
  private readonly logger: Logger;
  private readonly changed: () => void;
  private readonly runs = new Map<number, { readonly line: string; readonly isBlamed: boolean }>();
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
    return [...this.runs.values()].some((run) => run.line === line);
  }

  /** A replica that has died in this function. */
  victimOf(line: string): number | undefined {
    return this.deaths.find((death) => death.line === line)?.peer;
  }

  /** A peer's own list of deaths replaces what was presumed, so a peer that was only cut off clears its function. */
  received(peer: number, { running, isBlamed = false, died }: CrashNotice): void {
    if (running === null) this.runs.delete(peer);
    else if (running !== undefined) this.runs.set(peer, { line: running, isBlamed });
    if (died !== undefined)
      this.save([...this.deaths.filter((death) => death.peer !== peer), ...died.map((line) => ({ peer, line }))]);
    this.changed();
  }

  /** The connection from a peer's watchdog has ended. After an ordinary crash, no run is blamed. */
  lost(peer: number): void {
    const run = this.runs.get(peer);
    this.runs.delete(peer);
    if (run?.isBlamed === true) this.save([...this.deaths, { peer, line: run.line }]);
    this.changed();
  }

  forgetDeaths(): void {
    this.save([]);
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
