import { isHex128, ok, type Result } from '@kimberlite/base';
import type { KernelError } from '../commands/error.ts';
import { fenceMsMax, moveEndpointsLengthMax, moveEndpointsMax } from '../limits/limits.ts';
import type { FreezeTenant, MoveStep, MoveTenant } from '../commands/move-types.ts';
import { checkMembers, checkTenantId, checkWhole, invalid, type Unknowns } from './validate-value.ts';

/**
 * The highest position to which a restore or a move may jump. It leaves 2^50 positions below the largest safe integer.
 * The clock reaches it in the year 2219.
 */
export const firstPositionMax = 2 ** 53 - 2 ** 50;

type Check = (value: unknown, path: string) => Result<unknown, KernelError>;

/** Endpoints appear in messages and headers, so they are printable ASCII without spaces or commas. */
export const isEndpoints = (value: unknown): value is readonly string[] =>
  Array.isArray(value) &&
  value.length <= moveEndpointsMax &&
  Array.from(value).every((each) => typeof each === 'string' && /^[!-+\--~]+$/.test(each)) &&
  value.join('').length <= moveEndpointsLengthMax;

const must =
  (test: (value: unknown) => boolean, rule: string): Check =>
  (value, path) =>
    test(value) ? ok(value) : invalid(path, ['rule', `must be ${rule}`]);

const upTo =
  (most: number): Check =>
  (value, path) =>
    checkWhole(value, path, 0, most);

const optional =
  (check: Check): Check =>
  (value, path) =>
    value === undefined ? ok(value) : check(value, path);

function stepChecks(): Readonly<Record<MoveStep['step'], Readonly<Record<string, Check>>>> {
  const id = must(isHex128, '32 lower-case hex digits');
  const text = must((value) => typeof value === 'string', 'text');
  const natural = upTo(Number.MAX_SAFE_INTEGER);
  const endpoints = must(
    (value) => isEndpoints(value) && value.length > 0,
    `a list of 1 to ${moveEndpointsMax} addresses without spaces or commas, of at most ${moveEndpointsLengthMax} ASCII characters in all`,
  );
  return {
    begin: { cluster: id, endpoints },
    receive: { cluster: id, endpoints },
    store: { copy: natural, part: must((value) => value instanceof Uint8Array, 'bytes') },
    confirm: { cursor: text },
    fence: { forMs: upTo(fenceMsMax) },
    release: { copy: natural, digest: text },
    activate: { copy: natural, digest: text, position: upTo(firstPositionMax), timestamp: natural },
    finish: {},
    discard: { copy: optional(natural) },
    cancel: { copy: optional(natural) },
    redirect: { endpoints, cluster: optional(id) },
    forget: {},
  };
}

export function checkMoveTenant(value: Unknowns): Result<MoveTenant, KernelError> {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const { move, step } = value;
  if (!isHex128(move)) return invalid('move', ['rule', 'must be 32 lower-case hex digits']);
  const steps = stepChecks();
  if (typeof step !== 'string' || !Object.hasOwn(steps, step))
    return invalid('step', ['rule', `must be one of ${Object.keys(steps).join(', ')}`]);
  const checks = steps[step as MoveStep['step']];
  const command: Record<string, unknown> = { type: 'MoveTenant', tenantId: tenantId.value, move, step };
  const known = checkMembers(value, '', Object.keys({ ...command, ...checks }));
  if (!known.ok) return known;
  for (const [name, check] of Object.entries(checks)) {
    const member = check(value[name], name);
    if (!member.ok) return member;
    if (member.value !== undefined) command[name] = member.value;
  }
  return ok(command as MoveTenant);
}

export function checkFreezeTenant(
  value: Unknowns,
  common: Pick<FreezeTenant, 'idempotencyId'>,
): Result<FreezeTenant, KernelError> {
  const tenantId = checkTenantId(value['tenantId']);
  if (!tenantId.ok) return tenantId;
  const { frozen } = value;
  if (typeof frozen !== 'boolean') return invalid('frozen', ['flag', frozen]);
  return ok({ type: 'FreezeTenant', tenantId: tenantId.value, frozen, ...common });
}
