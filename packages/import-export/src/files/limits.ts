import { rowBytesMax } from '@kimberlite/kernel';

/**
 * The size limit of one CSV row or JSON value. It fits the largest table row in escaped form, and bounds how much is
 * buffered after an unclosed quote.
 */
export const recordBytesMax = 16 * rowBytesMax;

/**
 * The most columns that a file may have. It is more than a table can hold, so that --ignore-columns can narrow a wide
 * file.
 */
export const fileColumnsMax = 4_096;

/** Lines searched for the header of a CSV file. --header-line reaches further. */
export const headerLinesMax = 200;
