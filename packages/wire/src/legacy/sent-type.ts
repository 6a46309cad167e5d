import type { ColumnType } from '@kimberlite/language';

/**
 * The type that a compact answer or a watch message names for a column. Released clients reject a type that they do not
 * know, and every client passes these two on as strings.
 */
export const sentType = (type: ColumnType): ColumnType => (type === 'decimal' || type === 'uuid' ? 'text' : type);
