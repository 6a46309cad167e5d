import { isRecord } from '../values/canonical-json.ts';
import type { RelationCondition } from './query-types.ts';

/** Whether a member of a `where` is about a relation's rows. Validation accepts no other members beside these. */
export const isRelationCondition = (given: unknown): given is RelationCondition =>
  isRecord(given) && (Object.hasOwn(given, 'some') || Object.hasOwn(given, 'none'));
