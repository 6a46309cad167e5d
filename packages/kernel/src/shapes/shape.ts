import { decodeUtf8, features } from '@kimberlite/base';
import { commandDefinitions } from '../command-definitions.ts';
import type { Command } from '../command.ts';
import { conditionsMax } from '../limits.ts';
import type { Where } from '../query/query-types.ts';
import { validateInVersion } from '../validation/validate.ts';
import { checkQuery } from '../validation/validate-query.ts';
import type { Unknowns } from '../validation/validate-value.ts';
import { whereProblem } from '../validation/validate-where.ts';
import { isRecord } from '../values/canonical-json.ts';
import { positions, shapeUseBytes } from './members.ts';

/** The shape of a command, a query, a precondition, a read, or one row of an InsertMany as `{ row }`. */
export interface CallShape {
  /** Its members are in the order of their values. */
  readonly template: Unknowns;
  /** The template as `validate` returns it. */
  readonly normal: Unknowns;
  /** The bits of `positions` at which it may stand. */
  readonly positions: number;
  /** Its share of the `conditionsMax` of a transaction's preconditions. */
  readonly conditions: number;
  /** What each use adds to the expanded size of a call. */
  readonly useBytes: number;
}

const anyPart = { type: 'Cancel', timer: 'x' };

function positionsOf(command: Command): number {
  if (command.type === 'Transaction') return positions.alone;
  if (command.type === 'Query' || !commandDefinitions[command.type].inTransaction) return 0;
  if (command.idempotencyId !== undefined || 'types' in command) return positions.alone;
  const canBeScheduled = command.type !== 'Schedule' && !('returning' in command);
  return positions.alone | positions.part | (canBeScheduled ? positions.scheduledPart : 0);
}

function commandAround(template: Unknowns): Unknowns {
  if ('type' in template) return 'commands' in template ? { ...template, commands: [anyPart] } : template;
  if ('digest' in template) return { type: 'Transaction', reads: [template], commands: [anyPart] };
  if ('table' in template) return { type: 'Transaction', if: [template], commands: [anyPart] };
  return { type: 'Insert', table: 'x', ...template };
}

/** Validates the JSON text of a shape. Null if it is not that of a valid data command or query. Never throws. */
export function checkShape(text: Uint8Array): CallShape | null {
  let template: unknown;
  try {
    template = JSON.parse(decodeUtf8(text) ?? '');
  } catch {
    return null;
  }
  if (!isRecord(template)) return null;
  const shape = {
    template,
    normal: template,
    positions: positions.row,
    conditions: 0,
    useBytes: text.length + shapeUseBytes,
  };
  const { type, ...members } = template;
  const version = 'types' in template ? features.definitions : features['shaped-calls'];
  if (type === 'Query') {
    const query = checkQuery({ ...members, tenantId: 1 }, version);
    return query.ok ? { ...shape, normal: { ...query.value }, positions: positions.query } : null;
  }
  const valid = validateInVersion({ ...commandAround(template), tenantId: 1 }, version);
  if (!valid.ok) return null;
  const command = valid.value;
  if ('type' in template) return { ...shape, normal: { ...command }, positions: positionsOf(command) };
  if (command.type !== 'Transaction') return Object.keys(template).length === 1 ? shape : null;
  if ('digest' in template) return { ...shape, positions: positions.read };
  const allowance = { left: conditionsMax, version: features['shaped-calls'] };
  whereProblem((template['where'] ?? {}) as Where, 'where', allowance);
  return {
    ...shape,
    normal: { ...command.if[0] },
    positions: positions.precondition,
    conditions: conditionsMax - allowance.left,
  };
}
