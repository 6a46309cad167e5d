import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Logger } from '@kimberlite/host';
import type { StatusWarning } from '@kimberlite/wire';
import { truncateUtf8 } from '../platform/truncate-utf8.ts';
import type { Owner } from './application-code.ts';
import { placeOf } from './places.ts';
import { watchdog } from './watchdog.ts';

// The watchdog appends a line to this file while a function is stuck inside V8 or has taken much memory, and removes the line when
// the function ends. So a line that a starting node finds names a function in which the process has died.

export const crashFile = 'crashed-functions';

const code = 'function-crashed';
/** Clients refuse a status row with a long text. */
const namesBytesMax = 1000;

const lineOf = (hash: string, { name }: Owner): string => `${hash} ${JSON.stringify(name)}`;

function readLines(path: string): ReadonlySet<string> {
  try {
    return new Set(readFileSync(path, 'utf8').split('\n'));
  } catch {
    return new Set();
  }
}

/** The functions, or queries of a machine, in which an earlier process of this node has died. */
export class Refusals {
  /** Null for a node in memory. */
  private readonly path: string | null;
  private readonly logger: Logger;
  private refused: ReadonlySet<Owner> = new Set();

  constructor(directory: string | null, logger: Logger) {
    this.path = directory === null ? null : join(directory, crashFile);
    this.logger = logger;
  }

  /** Call it with the module that the node starts with. A module with another hash starts without refusals. */
  start(hash: string, owners: readonly Owner[]): void {
    const lines = this.path === null ? new Set() : readLines(this.path);
    this.refused = new Set(owners.filter((owner) => lines.has(lineOf(hash, owner))));
    if (this.refused.size === 0) this.clear();
    this.watch(hash, owners);
  }

  /** Logs what `start` has found. */
  announce(): void {
    for (const { name, site = '' } of this.refused) {
      const fields = { code, function: name, site: placeOf(site) ?? undefined };
      this.logger.write('error', 'the node died in a function, and refuses it until a reload', fields);
    }
  }

  /** Accepts every function again. */
  clear(): void {
    this.refused = new Set();
    try {
      if (this.path !== null) rmSync(this.path, { force: true });
    } catch (error) {
      this.logger.write('warn', `cannot remove ${crashFile} from the data directory`, { error: String(error) });
    }
  }

  /** Makes the watchdog name these owners from now on. */
  watch(hash: string, owners: readonly Owner[]): void {
    if (this.path === null) return;
    // The first line break ends any line that a power failure has cut short.
    const lines = new Map(owners.map((owner) => [owner.id, `\n${lineOf(hash, owner)}\n`]));
    watchdog.setMarkers({ path: this.path, lines });
  }

  /** Why the owner must not run, or null. */
  reason(owner: Owner): string | null {
    return this.refused.has(owner) ? 'it has crashed this node, which refuses it until a reload' : null;
  }

  warnings(): readonly StatusWarning[] {
    if (this.refused.size === 0) return [];
    const names = truncateUtf8([...this.refused].map(({ name }) => JSON.stringify(name)).join(', '), namesBytesMax);
    const fix = 'look for a huge allocation, correct the module and send SIGHUP';
    return [{ code, message: `the node died while it ran ${names}, and refuses such calls until a reload; ${fix}` }];
  }
}
