import type { ColumnType } from '@kimberlite/language';

/**
 * The column type to send in a compact answer or a watch message. `decimal` and `uuid` are sent as `text`, because
 * released clients reject a type that they do not know, and every client returns such values as strings anyway.
 */
export const sentType = (type: ColumnType): ColumnType => (type === 'decimal' || type === 'uuid' ? 'text' : type);
