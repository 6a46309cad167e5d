import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '@kimberlite/host';
import { truncateUtf8 } from '@kimberlite/node-base/truncate-utf8';
import type { StatusWarning } from '@kimberlite/wire';
import type { Owner } from './application-code.ts';
import { PeerCrashes, readLines } from './peer-crashes.ts';
import { placeOf } from './places.ts';
import { watchdog } from './watchdog.ts';

// The watchdog appends a line to this file while a function is stuck inside V8 or has taken much memory, and removes
// the line when the process has survived it. So a line that a starting node finds names a function in which the process
// has died.

export const crashFile = 'crashed-functions';

const code = 'function-crashed';
/** The list of refused functions is cut to this size, because clients refuse a status row with a long text. */
const namesBytesMax = 1000;

const lineOf = (hash: string, { name }: Owner): string => `${hash} ${JSON.stringify(name)}`;

/**
 * Tracks the functions (or queries of a custom state machine) that have crashed a peer or an earlier process of this
 * node. The node refuses to run them until a reload.
 */
export class Refusals {
  readonly peers: PeerCrashes;
  /** Null for a node in memory. */
  private readonly path: string | null;
  private readonly logger: Logger;
  /** For each function of the current module, the line that identifies it in the file of crashes. */
  private lines: ReadonlyMap<Owner, string> = new Map();
  /** The lines of the functions in which an earlier process of this node has died. */
  private died: readonly string[] = [];
  /** The refused functions, each with the peer that has died in it, or null if this node has. */
  private refused: ReadonlyMap<Owner, number | null> = new Map();
  private held: ReadonlySet<Owner> = new Set();

  constructor(directory: string | null, logger: Logger) {
    this.path = directory === null ? null : join(directory, crashFile);
    this.logger = logger;
    this.peers = new PeerCrashes(directory, logger, () => {
      const known = this.refused;
      this.update();
      this.announce(known);
    });
  }

  /**
   * Loads the crash records of the module that the node starts with. Records of a module with another hash are
   * discarded.
   */
  start(hash: string, owners: readonly Owner[]): void {
    const found = readLines(this.path);
    this.died = owners.map((owner) => lineOf(hash, owner)).filter((line) => found.includes(line));
    if (this.died.length === 0) this.removeFile();
    this.watch(hash, owners);
  }

  /** Logs the refusals, except for those that are `known`. */
  announce(known?: ReadonlyMap<Owner, unknown>): void {
    for (const [owner, peer] of this.refused) {
      if (known?.has(owner) === true) continue;
      const fields = { code, function: owner.name, site: placeOf(owner.site ?? '') ?? undefined };
      if (peer === null)
        this.logger.write('error', 'the node died in a function, and refuses it until a reload', fields);
      else
        this.logger.write('error', 'a peer died in a function, which is refused until a reload', { peer, ...fields });
    }
  }

  /** Allows every function again, and tells the peers to forget which functions have crashed this node. */
  clear(): void {
    this.died = [];
    this.removeFile();
    this.peers.forgetDeaths();
    this.publish();
  }

  /** Registers the functions that the watchdog may report as the cause of a crash. */
  watch(hash: string, owners: readonly Owner[]): void {
    this.lines = new Map(owners.map((owner) => [owner, lineOf(hash, owner)]));
    this.publish();
  }

  /** Returns why this function is refused, or null if it is not. */
  reason(owner: Owner): string | null {
    const peer = this.refused.get(owner);
    if (peer === undefined) return null;
    return `it has crashed ${peer === null ? 'this node, which' : `replica ${peer}, so this node`} refuses it until a reload`;
  }

  /**
   * Whether calls to this function must wait, because a peer is running it and might crash. The wait ends once the
   * outcome is known, or at the time limit in peer-crashes.ts.
   */
  isHeld(owner: Owner): boolean {
    return this.held.size > 0 && this.held.has(owner);
  }

  warnings(): readonly StatusWarning[] {
    if (this.refused.size === 0) return [];
    const names = truncateUtf8(
      [...this.refused.keys()].map(({ name }) => JSON.stringify(name)).join(', '),
      namesBytesMax,
    );
    const problem =
      this.died.length === this.refused.size
        ? `the node died while it ran ${names}, and refuses`
        : `a node died while it ran ${names}, so this node refuses`;
    const fix = 'look for a huge allocation, correct the module and send SIGHUP';
    return [{ code, message: `${problem} such calls until a reload; ${fix}` }];
  }

  private update(): void {
    const [refused, held] = [new Map<Owner, number | null>(), new Set<Owner>()];
    for (const [owner, line] of this.lines) {
      const victim = this.died.includes(line) ? null : this.peers.victimOf(line);
      if (victim !== undefined) refused.set(owner, victim);
      else if (this.peers.isRunning(line)) held.add(owner);
    }
    [this.refused, this.held] = [refused, held];
  }

  private publish(): void {
    this.update();
    if (this.path === null) return;
    const lines = new Map([...this.lines].map(([owner, line]) => [owner.id, line]));
    watchdog.setMarkers({ path: this.path, lines, died: this.died });
  }

  private removeFile(): void {
    try {
      if (this.path !== null) rmSync(this.path, { force: true });
    } catch (error) {
      this.logger.write('warn', `cannot remove ${crashFile} from the data directory`, { error: String(error) });
    }
  }
}
