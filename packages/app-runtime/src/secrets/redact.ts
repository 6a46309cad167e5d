/**
 * Parts of a secret are redacted from this length, because an error may quote only a part: `JSON.parse` shows ten
 * characters.
 */
const partLength = 8;
/** Shorter values, such as "1" or "on", would mask ordinary text. */
const valueLengthMin = 4;

/** Masks the values, and parts of them, in a short text such as an error's message. */
export function redactSecrets(text: string, values: Iterable<string>): string {
  const isMasked = new Uint8Array(text.length);
  for (const value of values) {
    const length = Math.min(partLength, value.length);
    if (length < valueLengthMin) continue;
    for (let at = 0; at + length <= text.length; at++)
      if (value.includes(text.slice(at, at + length))) isMasked.fill(1, at, at + length);
  }
  return text.replace(/./gs, (unit, at: number) => (isMasked[at] ? (isMasked[at - 1] ? '' : '[secret]') : unit));
}
