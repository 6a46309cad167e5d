// A text of a few characters takes 24 bytes of the heap or more, several times what it counts for; and most of them are one
// of few: a currency, a status, a grade. So equal ones become one string, as far as they come near each other.

/** Characters up to which a text is likely to come again. */
const sharedLengthMax = 8;
/** Texts that are known, each in the one place that it can have. A power of two. */
const places = 4_096;

const known = new Array<string>(places).fill('');

/** The same text, most often as the string that an earlier one is. */
export function internText(text: string): string {
  if (text.length > sharedLengthMax) return text;
  let place = 0;
  for (let i = 0; i < text.length; i++) place = (place * 31 + text.charCodeAt(i)) & (places - 1);
  const earlier = known[place] as string;
  if (earlier === text) return earlier;
  known[place] = text;
  return text;
}
