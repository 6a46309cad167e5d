/** The types a column may have. */
export type ColumnType = 'int' | 'float' | 'text' | 'bool' | 'bytes' | 'timestamp' | 'json' | 'decimal' | 'uuid';

export type JsonValue = null | boolean | number | string | readonly JsonValue[] | { readonly [key: string]: JsonValue };

/**
 * A value in a command or a returned row. An int or timestamp is a number if it is safe, otherwise a bigint; a decimal
 * string is accepted as input. A float is a finite number. Bytes are a Uint8Array; base64 is accepted as input. A
 * timestamp is in microseconds since 1970; ISO 8601 text is accepted as input. A decimal is a string such as "19.9"; a
 * number or a bigint is accepted as input. A uuid is a lower-case string; upper case is accepted as input.
 */
export type Value = JsonValue | bigint | Uint8Array;

/** Maps column names to values, including `$version` if it was selected. */
export type Row = Readonly<Record<string, Value>>;

/** A stored value in canonical form; json is its RFC 8785 text. Its meaning depends on the column's type. */
export type Cell = null | boolean | number | bigint | string | Uint8Array;

/** 128 bits as four signed 32-bit lanes, `d` the most significant. */
export interface Lanes {
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly d: number;
}

/** A row of a table, a projection or a system table, with cells in column order. */
export interface StoredRow {
  /** Position of the last command that wrote the row. */
  readonly version: number;
  /** Has no cells for columns that were added after the row was written. */
  readonly cells: readonly Cell[];
  /** Microseconds since 1970. Absent if the row never expires. */
  readonly expiresAt?: number | undefined;
}

/** A normalised column definition. `default` applies when a row omits the column. */
export interface Column {
  readonly name: string;
  readonly type: ColumnType;
  readonly nullable: boolean;
  readonly default?: Value;
  /**
   * Fills the column when a new row omits it. `id` is for one int column of the primary key, and gives rising ids that
   * are never reused. `now` is for timestamp columns, and gives the commit timestamp. Both need protocol version 2.
   * `uuid` is for uuid columns, and gives rising version 7 ids, which are not secrets.
   */
  readonly generated?: 'id' | 'now' | 'uuid';
  /** Only in CreateTable, with `generated: 'id'`: generated ids start after this one. @default 0 */
  readonly lastId?: number;
  /** The only values that a text column accepts, besides null. Needs protocol version 3. */
  readonly values?: readonly string[];
  /**
   * Only in a stored table: a nullable column that was made required. Its keys and its history keep the nullable form.
   */
  readonly required?: true;
  /** Only in a stored table: the value in rows that are older than the column, if its default has changed since. */
  readonly original?: Value;
  /**
   * Only in a stored table: how many times an alteration has changed the column's encoding in keys. Absent if none has.
   */
  readonly rekeyed?: number;
}

/** The input form of a column: `"int"`, `"text?"` (nullable), or an object. */
export type ColumnInput =
  | ColumnType
  | `${ColumnType}?`
  | ({ readonly type: ColumnType | `${ColumnType}?` } & Partial<
      Omit<Column, 'name' | 'type' | 'required' | 'original' | 'rekeyed'>
    >);
