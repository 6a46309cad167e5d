import { err, isNatural, ok, type Result } from '@kimberlite/base';
import type { CarryOver } from '../commands/carry-over-types.ts';
import type { KernelError } from '../commands/error.ts';
import { signOutSessionsMax } from '../limits/limits.ts';
import { invalidCommand } from '../rejections/invalid-input.ts';
import { isName } from './name.ts';
import { isRevocable, scopedSubjectForm } from './validate-revocation.ts';
import { checkWhole, type Unknowns } from './validate-value.ts';

const entryOf = (...kinds: readonly string[]) => ({
  form: `[${kinds.map((kind) => `"${kind}"`).join(' or ')}, name, time, expiry or null]`,
  length: 4,
  fits: ([kind, name, at, expiresAt]: readonly unknown[]): boolean =>
    kinds.some((each) => each === kind) &&
    isRevocable(name) &&
    (kind !== 'subjectHash' || scopedSubjectForm.test(name)) &&
    isNatural(at) &&
    (expiresAt === null || isNatural(expiresAt)),
});

const items = {
  lastIds: {
    form: '[table, lastId]',
    length: 2,
    fits: ([table, lastId]: readonly unknown[]): boolean => isName(table) && isNatural(lastId),
  },
  signOuts: entryOf('subject', 'session', 'tenant'),
  revocations: entryOf('tokenId', 'subject', 'subjectHash'),
};

/** Turns -0 into 0, so that the command has one form. */
const normalized = (item: readonly unknown[]): unknown[] => item.map((cell) => (cell === 0 ? 0 : cell));

export function checkCarryOver(value: Unknowns): Result<CarryOver, KernelError> {
  const tenantId = checkWhole(value['tenantId'], 'tenantId', 0, Number.MAX_SAFE_INTEGER);
  if (!tenantId.ok) return tenantId;
  const lists: Record<string, unknown> = {};
  for (const [name, { form, length, fits }] of Object.entries(items)) {
    const list = value[name] ?? [];
    if (!Array.isArray(list) || list.length > signOutSessionsMax)
      return err(invalidCommand(name, `must be a list of at most ${signOutSessionsMax} entries`));
    if (tenantId.value === 0 && name !== 'revocations' && list.length > 0)
      return err(invalidCommand(name, 'belongs to a tenant; set tenantId'));
    const wrong = list.findIndex((item) => !Array.isArray(item) || item.length !== length || !fits(item));
    if (wrong >= 0) return err(invalidCommand(`${name}[${wrong}]`, `must have the form ${form}`));
    lists[name] = list.map(normalized);
  }
  return ok({ type: 'CarryOver', tenantId: tenantId.value, ...lists } as CarryOver);
}
