import { rowBytesMax } from '@kimberlite/kernel';

/**
 * Bytes of one CSV row or JSON value. Fits the largest row in escaped form, and bounds what an unclosed quote can
 * buffer.
 */
export const recordBytesMax = 16 * rowBytesMax;

/** Columns of a file. More than a table can hold, so that --ignore-columns can narrow a wide file. */
export const fileColumnsMax = 4_096;

/** Lines searched for the header of a CSV file. --header-line reaches further. */
export const headerLinesMax = 200;
