import { type Feature, features, isInForce, releaseOfVersion } from '@kimberlite/base';
import type { ChangeFilter, ClientCommand } from '@kimberlite/kernel';
import { type MissingFeature, needsVersion, newestFeature, unpack } from '@kimberlite/wire/client';
import type { Call } from './call-records.ts';
import type { CallFailure } from './failure.ts';
import { awaitsUpgrade, isVersion1ColumnProblem } from './released-wording.ts';

// An older release rejects a newer feature as if it were a mistake, and its wording cannot change. The SDK recognizes
// these rejections and names the release that is needed. The error's code stays.

export const lacking = (name: string, feature: Feature, nodeVersion: number): MissingFeature | null =>
  isInForce(feature, nodeVersion) ? null : needsVersion(name, features[feature]);

/** Whether any member of `value`, at any depth, passes the test. */
const has = (value: unknown, test: (name: string, member: unknown) => boolean): boolean =>
  typeof value === 'object' &&
  value !== null &&
  !(value instanceof Uint8Array) &&
  Object.entries(value).some(([name, member]) => test(name, member) || has(member, test));

const newerTenantColumn = /^(history(Bytes|From|Seconds)|idempotency(Window|Ids|Seconds))$/;

/** Features that pass the validation of version 1, and fail when they meet the table. */
function schemaFeature(sent: unknown, { code, details }: CallFailure): string | false {
  const column = String(details?.['column']);
  const hasCondition = (test: (name: string, operand: unknown) => boolean): boolean =>
    has(
      sent,
      (field, where) => field === 'where' && has(where, (name, given) => name === column && has([given], test)),
    );
  if (code === 'TypeMismatch') {
    return (
      hasCondition((_, operand) => typeof operand === 'number' && operand % 1 !== 0) && 'comparing it with a fraction'
    );
  }
  if (details?.['table'] === '$tenants') return newerTenantColumn.test(column) && 'that column';
  return column.includes('.') && hasCondition(() => true) && 'a JSON path';
}

export function findFeature(call: Call, problem: CallFailure, nodeVersion: number): MissingFeature | null {
  const isOfSchema = isVersion1ColumnProblem(problem.message);
  // Version 1 rejects tenant 0, which `$revocations` belongs to, as an invalid id.
  if (!isOfSchema && problem.code !== 'InvalidCommand' && problem.code !== 'InvalidTenantId') return null;
  const unpacked = unpack(call.packed);
  if (!unpacked.ok) return null;
  const sent = unpacked.value as { readonly type?: unknown } | null;
  if (isOfSchema) {
    const feature = schemaFeature(sent, problem);
    return feature ? needsVersion(`${problem.message}; ${feature}`, features['rich-queries']) : null;
  }
  if (Array.isArray(sent)) return lacking('a function', 'functions', nodeVersion);
  const command = (call.type === 'query' ? { type: 'Query', query: sent } : sent) as ClientCommand;
  const found = newestFeature(command);
  return found && (found.version > nodeVersion || awaitsUpgrade(problem.message, nodeVersion)) ? found : null;
}

/** The feature of an encoded watch filter that a node of this version lacks, if any. */
export function missingWatchFeature(body: Uint8Array, nodeVersion: number): MissingFeature | null {
  const unpacked = unpack(body);
  if (!unpacked.ok) return null;
  if (Array.isArray(unpacked.value)) return lacking('a live call', 'functions', nodeVersion);
  const { topic, inbox, ...query } = unpacked.value as ChangeFilter;
  const found =
    (topic ?? inbox)
      ? needsVersion('a subscription', features.subscriptions)
      : newestFeature({ type: 'Query', query } as ClientCommand);
  return found && found.version > nodeVersion ? found : null;
}

export const withMissingFeature = (problem: CallFailure, { version, message }: MissingFeature): CallFailure => ({
  ...problem,
  message,
  details: { ...problem.details, neededRelease: releaseOfVersion[version] },
});
