// Guesses from a file's name whether a bundler has put a content hash into it, as in `index-B3xk9aQz.js`. A hash can
// look like a word, so the guess can be wrong. `isImmutable` and `isHashedAsset` each resolve doubt in the direction
// that is safe for them.

/** Frameworks write only hashed names into these directories. */
const hashedDirectory = /^(_next\/static|_app\/immutable|_astro)\//;
const codeEnding = /(\.(chunk|bundle|lean|min|module))?\.(m?js|css|wasm)$/;
/**
 * The endings of the files that a page loads besides scripts and styles. Documents, such as CSV and PDF files, are not
 * among them.
 */
const mediaEnding =
  /\.(a?png|jpe?g|gif|svg|webp|avif|ico|woff2?|[ot]tf|eot|mp[34]|m4a|webm|ogg|wav|vtt|glb|gltf|json)$/i;

const onset = '[bcfgp][lr]|[dt][rw]|[cpstw]h|s[cklmnptw]|s[chpt]r|s(?:ch|pl|q)|[pt]hr|wr|kn|[b-df-hj-np-tv-z]';
const coda =
  '[lmnr]?(?:[cpst]h|[bcdfgklmnprstvxz])|ck|[cfpx]t|[nr]?st|s[ckp]|xp|gn|(?:[dp]|ng)th|bb|dd|ff|pp|tt|tch|ght?|wn?';
const pronounceable = new RegExp(`^(?:(?:${onset})?[aeiouy]{1,2}(?:${coda})?s?)+$`, 'i');
const abbreviation =
  /^(v|js|json|css|html|pdf|svg|xml|sql|csv|sdk|cdn|cms|db|idx|pkg|cfg|btn|img|dsc|rtl|ltr|ui|api|ie|es|os)$/i;

/** Whether a person may have written these eight characters: they are a few words, abbreviations and numbers. */
function readsAsWords(text: string): boolean {
  const parts = text.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])|\d+/g) ?? [];
  if (!/[A-Z]/.test(text)) return parts.length <= 4;
  if (parts.length === 1 || (!/[a-z]/.test(text) && parts.length === 2 && /[_-]|\d$/.test(text))) return true;
  const isWord = (part: string): boolean =>
    /\d/.test(part) || abbreviation.test(part) || (part.length > 1 && pronounceable.test(part));
  const others = parts.filter((part) => !isWord(part));
  if (others.length === 0) return parts.length <= 4;
  // A name with an unknown abbreviation still counts as words if it also has a long word, a year or a locale, as in
  // `QRReader` and `pt-BR-v2`.
  const hasLongWord = parts.some((part) => /^([A-Za-z][a-z]{3,}|(19|20)\d\d)$/.test(part) && isWord(part));
  return (hasLongWord && others.length === 1 && parts.length <= 3) || /(^|[_-])[a-z]{2}[_-][A-Z]{2}([_-]|$)/.test(text);
}

/** Whether hexadecimal digits are rather a number, a date with a letter, or a numbered word such as `facade01`. */
const readsAsNumber = (text: string): boolean =>
  /^(\d+|[a-f]+|(19|20)\d\d[01]\d[0-3]\d+[a-f]\d?|\d*(feb|dec)\d+|[a-f]{4,}\d+)$/.test(text);

/** Where webpack and Parcel put their hash. */
const hexadecimalIn = (stem: string): string | undefined => /(?:^|[/.-])([\da-f]{8,})$/.exec(stem)?.[1];
/** Finds the hash in a file name, in the places where Vite, Rollup, Nuxt and esbuild put it. */
const base64In = (stem: string): string | undefined => /(?:[^/][.-]|^_nuxt\/)([\w-]{8})$/.exec(stem)?.[1];
const isInAssets = (name: string): boolean => /(^|\/)(assets|_nuxt)\//.test(name);

function endsInHash(stem: string): boolean {
  const [hexadecimal, base64] = [hexadecimalIn(stem), base64In(stem)];
  if (hexadecimal !== undefined) return !readsAsNumber(hexadecimal);
  return base64 !== undefined && !readsAsWords(base64);
}

/** Whether browsers may cache the file for good. In doubt they may not, which only costs a revalidation. */
export function isImmutable(name: string): boolean {
  if (hashedDirectory.test(name)) return true;
  const stem = name.replace(codeEnding, '');
  return stem !== name && (isInAssets(name) || /[.-][\da-f]{8,}$/.test(stem)) && endsInHash(stem);
}

/**
 * Whether the file is a bundled asset that an open page may still request after its release was replaced. In doubt, a
 * script or a style counts as one, because the page would break without it. Other files do not, because they may be
 * private.
 */
export function isHashedAsset(name: string): boolean {
  if (hashedDirectory.test(name)) return true;
  const stem = name.replace(codeEnding, '');
  if (stem === name) {
    const isBundled = isInAssets(name) || /(^|\/)(static|media)\/|(\.[\da-f]{8,}|^[\da-f]{20})\.\w+$/.test(name);
    return isBundled && mediaEnding.test(name) && endsInHash(name.replace(mediaEnding, ''));
  }
  const base64 = base64In(stem);
  return hexadecimalIn(stem) !== undefined || (base64 !== undefined && (isInAssets(name) || /[A-Z\d]/.test(base64)));
}
