// The key part of a decimal: a byte that orders by sign and by the length of the whole part, the characters after the
// sign, and a byte 0. Values with equally long whole parts have their points aligned, and then compare as text. A
// negative value has all bytes inverted.

const minus = 0x2d;
const point = 0x2e;
const firstPositive = 0x80;
const inverted = 0xff;

/** Encodes a decimal, which must be in canonical form, as a key part. */
export function decimalKey(text: string): string {
  const from = text.charCodeAt(0) === minus ? 1 : 0;
  const pointAt = text.indexOf('.');
  const head = firstPositive + (pointAt < 0 ? text.length : pointAt) - from;
  if (from === 0) return `${String.fromCharCode(head)}${text}\u0000`;
  let key = String.fromCharCode(head ^ inverted);
  for (let i = from; i < text.length; i++) key += String.fromCharCode(text.charCodeAt(i) ^ inverted);
  return `${key}\u00ff`;
}

/** The inverse of `decimalKey`. */
export function decimalOfKey(key: string): string {
  if (key.charCodeAt(0) >= firstPositive) return key.slice(1, -1);
  let text = '-';
  for (let i = 1; i < key.length - 1; i++) text += String.fromCharCode(key.charCodeAt(i) ^ inverted);
  return text;
}

/** Compares the packed decimal at `at` with a key part, without building its own. Negative if the cell is less. */
export function compareDecimalAt(data: DataView, at: number, key: string): number {
  const end = at + 5 + data.getInt32(at + 1);
  const mask = data.getUint8(at + 5) === minus ? inverted : 0;
  const from = at + 5 + (mask & 1);
  let pointAt = from + 1;
  while (pointAt < end && data.getUint8(pointAt) !== point) pointAt++;
  let difference = ((firstPositive + pointAt - from) ^ mask) - key.charCodeAt(0);
  let i = 1;
  for (let next = from; difference === 0 && next < end; next++) {
    difference = (data.getUint8(next) ^ mask) - key.charCodeAt(i++);
  }
  return difference === 0 ? mask - key.charCodeAt(i) : difference;
}
