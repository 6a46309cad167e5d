import { createHash } from 'node:crypto';

/**
 * A random uuid (version 4) for a key column that the file leaves to the table. The import derives it from a saved
 * seed, because a resume could not recognize a row whose key the cluster had generated.
 */
export function uuidOfRow(seed: string, column: string, row: number): string {
  const hex = createHash('sha256').update(`${seed} ${column} ${row}`).digest('hex');
  const variant = '89ab'[Number.parseInt(hex.charAt(16), 16) % 4];
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-${variant}${hex.slice(17, 20)}-${hex.slice(20, 32)}`;
}
