import { encodeCompactCommand, encodeShapedCommand, encodeShapedQuery } from '@kimberlite/wire/client';
import type { Access } from '../access/access.ts';
import type { ClientTiming } from '../session/limits.ts';
import { anyFeature } from '../session/missing-feature.ts';
import { ReturnedSizes } from '../session/returned-sizes.ts';
import type { Notice } from '../session/session-types.ts';
import { Driver } from './driver.ts';

/** Adds the encoders of commands and queries on tables. A client that only calls functions leaves them out of its bundle. */
export class TableDriver extends Driver {
  constructor(
    access: Access,
    endpoints: readonly string[],
    timing: Partial<ClientTiming>,
    onNotice: (notice: Notice) => void,
  ) {
    super(access, endpoints, timing, onNotice, anyFeature, new ReturnedSizes());
  }

  /** Whether calls may be encoded in compact form. */
  get acceptsCompact(): boolean {
    return this.session.acceptsCompact();
  }

  /** Whether calls may be encoded as shapes and values. */
  get acceptsShapes(): boolean {
    return this.session.acceptsShapes();
  }

  /** Whether the cluster checks the `types` of a call. */
  get acceptsTypes(): boolean {
    return this.session.acceptsTypes();
  }

  /** Null if the query needs `validateQuery` and MessagePack. */
  encodeShortQuery(query: unknown): Uint8Array | null {
    return this.acceptsShapes ? encodeShapedQuery(query) : null;
  }

  /** Encodes an unvalidated command in the fastest form that the cluster reads. Null if it needs `validate` and MessagePack. */
  encodeShort(command: object, idempotencyId?: string, takesWhere = true): Uint8Array | null {
    if (this.acceptsShapes) return encodeShapedCommand(command, idempotencyId, takesWhere);
    if (!this.acceptsCompact) return null;
    return encodeCompactCommand(idempotencyId === undefined ? command : withId(command, idempotencyId));
  }
}

/** The id comes first in the literal, because adding a member after a spread is slow on Node 20. */
export const withId = (command: object, idempotencyId: string): object =>
  Object.assign({ idempotencyId, ...command }, { idempotencyId });
