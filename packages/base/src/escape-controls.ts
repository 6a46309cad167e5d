/** C0, DEL, C1, the bidirectional controls, and the line and paragraph separators. */
const controls = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

/**
 * Replaces each character that can drive a terminal, reorder text or end a line with `\uXXXX`. That is JSON's notation,
 * so a line from `JSON.stringify` still parses to the same value.
 */
export const escapeControls = (text: string): string =>
  text.replace(controls, (control) => `\\u${control.charCodeAt(0).toString(16).padStart(4, '0')}`);
