import { features } from '@kimberlite/base';
import { encodeShapedCommand, encodeShapedGet, encodeShapedQuery } from '@kimberlite/wire/client';
import type { Access } from '../access/access.ts';
import type { ClientTiming } from '../session/limits.ts';
import { tableDialect } from '../session/dialect.ts';
import { ReturnedSizes } from '../session/returned-sizes.ts';
import type { Notice } from '../session/session-types.ts';
import { acceptedForms } from '../session/session.ts';
import { Driver } from './driver.ts';

/**
 * Adds the encoders of commands and queries on tables. A client that only calls functions leaves them out of its
 * bundle.
 */
export class TableDriver extends Driver {
  readonly #forms = acceptedForms(this.router.home);

  constructor(
    access: Access,
    endpoints: readonly string[],
    timing: Partial<ClientTiming>,
    onNotice: (notice: Notice) => void,
  ) {
    super(access, endpoints, timing, onNotice, tableDialect, new ReturnedSizes());
  }

  /** Whether the cluster checks the `types` of a call. */
  get acceptsTypes(): boolean {
    return this.#forms.acceptsTypes();
  }

  private get shapesVersion(): number {
    return this.acceptsTypes ? features['all-shapes'] : features['shaped-calls'];
  }

  /** Encodes a read by primary key in the compact form. Null if it must be sent as an ordinary query instead. */
  encodeGet(tenantId: number, table: string, key: object, select?: readonly string[]): Uint8Array | null {
    return this.#forms.acceptsShapes() && this.acceptsTypes ? encodeShapedGet(tenantId, table, key, select) : null;
  }

  /**
   * Encodes a query in the compact, shaped form. Null if it must go through `validateQuery` first, or be sent as
   * MessagePack.
   */
  encodeShortQuery(query: unknown): Uint8Array | null {
    return this.#forms.acceptsShapes() ? encodeShapedQuery(query, this.shapesVersion) : null;
  }

  /** Encodes a command in the compact, shaped form. Null if it needs full validation first, or MessagePack. */
  encodeShort(command: object, id?: string, takesWhere = true): Uint8Array | null {
    return this.#forms.acceptsShapes() ? encodeShapedCommand(command, id, takesWhere, this.shapesVersion) : null;
  }
}

/**
 * Copies a command with this idempotency key. The key is listed before the spread, because adding a member after one is
 * slow in V8, and assigned again in case the spread has overwritten it.
 */
export const withId = (command: object, idempotencyId: string): object =>
  Object.assign({ idempotencyId, ...command }, { idempotencyId });
