import { isDeepStrictEqual } from 'node:util';
import { isObject } from '@kimberlite/base/internal';
import type { Derived } from '@kimberlite/client';
import { commandsIn } from '@kimberlite/tooling';
import { parseJson } from '@kimberlite/wire';
import { textOf } from '../files/text.ts';

// The commands of a file, and what an import needs to know about one before the cluster has validated it.

/** A line, or one command of a line that holds an array. */
export interface Item {
  readonly line: number;
  /** Its place in the array, from 1, or null if the line is not an array. */
  readonly place: number | null;
  readonly endsLine: boolean;
  /** The item's text. A resumed import recognizes an applied item by the hash of these bytes. */
  readonly bytes: Uint8Array;
  /** The parsed command. Undefined if the line has nothing to send. */
  readonly command: unknown;
}

export function itemsOf(line: number, bytes: Uint8Array, value: unknown): readonly Item[] {
  if (!Array.isArray(value)) return [{ line, place: null, endsLine: true, bytes, command: value }];
  const commands = commandsIn(value);
  if (commands.length === 0) return itemsOf(line, bytes, undefined);
  return commands.map((command, i) => ({
    line,
    place: i + 1,
    endsLine: i === commands.length - 1,
    bytes: Buffer.from(JSON.stringify(command)),
    command,
  }));
}

/** The number of commands on a line. Only an array needs parsing. */
export function commandCount(bytes: Uint8Array): number {
  if (bytes[0] === '{'.charCodeAt(0)) return 1;
  const value = parseJson(textOf(bytes) ?? '');
  if (!value.ok) return 0;
  return Array.isArray(value.value) ? value.value.length : 1;
}

/** The command's tenant, or undefined unless the command has one of these types. */
export function tenantOf(command: unknown, types: readonly string[]): unknown {
  if (typeof command !== 'object' || command === null || !('type' in command && 'tenantId' in command))
    return undefined;
  return types.some((type) => type === command.type) ? command.tenantId : undefined;
}

/** The index or projection that a command creates, if any. */
export function derivedOf(command: unknown): Derived | null {
  const { type, tenantId, index, projection } = (command ?? {}) as Readonly<Record<string, unknown>>;
  if (type === 'CreateIndex') return { tenantId: Number(tenantId), kind: 'index', name: String(index) };
  if (type === 'CreateProjection') return { tenantId: Number(tenantId), kind: 'projection', name: String(projection) };
  return null;
}

export const isOfType = (command: unknown, types: readonly string[]): boolean =>
  isObject(command) && types.some((type) => type === command['type']);

/** Whether a command only sets the expiry of a row. */
export const setsOnlyExpiry = (command: unknown): boolean =>
  isObject(command) &&
  command['type'] === 'Update' &&
  'expiresAt' in command &&
  isDeepStrictEqual(command['set'], command['key']);
