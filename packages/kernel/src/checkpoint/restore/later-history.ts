import { namedKey, tenantKey } from '@kimberlite/language/packed';
import { issuedIdsTable } from '../../rows/internal-tables.ts';
import { signOutKey } from '../../state/sign-outs.ts';
import type { KernelState, TableState } from '../../state/state.ts';
import { type CopiedSignOut, signOutsOf } from './later-sign-outs.ts';
import { signInExpiryColumn } from './sign-in-tables.ts';

interface Seen {
  readonly tenantId: number;
  readonly name: string;
  /** The position of the last noted state in which the item existed. */
  readonly position: number;
}

/** Tells a table from an earlier or later one with its name. */
const incarnationOf = ({ key, created }: Pick<TableState, 'key' | 'created'>): string => `${key}/${created}`;

/**
 * Collects the ids that a cluster issued, and the tokens that it revoked, after the point to which it is being
 * restored. It takes them from several later states, because the last one lacks deleted tables and tenants. Everything
 * is copied into memory, so it stays available after those states' files are gone.
 */
export class LaterHistory {
  /** The latest state that was noted in full, and its protocol version. */
  end: (Pick<KernelState, 'position' | 'revocations'> & { readonly version: number }) | undefined;
  readonly tenants = new Map<number, Seen>();
  /** The highest generated id of each table, keyed by `incarnationOf`. */
  readonly lastIds = new Map<string, Seen & { readonly lastId: number }>();
  /** The keys of better-auth's sessions and links, by `incarnationOf` their table. */
  readonly signIns = new Map<string, Seen & { readonly keys: ReadonlySet<string> }>();
  readonly signOuts = new Map<string, CopiedSignOut>();

  /**
   * Records what a state shows about all tenants. Call it for states in the order of the log. May throw
   * `SegmentUnavailable`.
   */
  noteAll(state: KernelState, version: number): void {
    this.end = { position: state.position, revocations: state.revocations, version };
    this.note(state, '');
  }

  /** Records what is about to be lost. Call it with the state just before a tenant or one of its tables is removed. */
  noteRemoval(state: KernelState, tenantId: number, table?: string): void {
    this.note(state, table === undefined ? tenantKey(tenantId) : namedKey(tenantId, table));
  }

  private note(state: KernelState, prefix: string): void {
    const { position } = state;
    for (const at = state.tenants.ascend(prefix); at.key?.startsWith(prefix) === true; at.next()) {
      const { tenantId, name } = at.value;
      this.tenants.set(tenantId, { tenantId, name, position });
    }
    const tables: TableState[] = [];
    for (const at = state.tables.ascend(prefix); at.key?.startsWith(prefix) === true; at.next()) {
      const { tenantId, name, lastId } = at.value;
      tables.push(at.value);
      if (lastId) this.lastIds.set(incarnationOf(at.value), { tenantId, name, position, lastId });
    }
    // Read rows last: only they can throw `SegmentUnavailable`, and everything above is then already recorded.
    for (const row of signOutsOf(state, prefix))
      this.signOuts.set(tenantKey(row.tenantId) + signOutKey(row.cells[0], row.cells[1]), row);
    for (const table of tables) {
      if (table.name === issuedIdsTable) this.noteIssued(table, position);
      else if (signInExpiryColumn(state, table) !== undefined) this.noteSignIns(table, position);
    }
  }

  private noteIssued({ tenantId, rows }: TableState, position: number): void {
    for (const at = rows.ascend(); at.key !== undefined; at.next()) {
      const [name, lastId] = at.value.cells as readonly [string, number];
      this.lastIds.set(incarnationOf({ key: namedKey(tenantId, name), created: 0 }), {
        tenantId,
        name,
        position,
        lastId,
      });
    }
  }

  private noteSignIns(table: TableState, position: number): void {
    const keys = new Set<string>();
    for (const at = table.rows.ascend(); at.key !== undefined; at.next()) keys.add(at.key);
    this.signIns.set(incarnationOf(table), { tenantId: table.tenantId, name: table.name, position, keys });
  }
}
