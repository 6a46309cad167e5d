import { pathToFileURL } from 'node:url';

const files = new Set<string>();

/** Records one of the application's own files, which a stack may name by its path or by its URL. */
export const noteApplicationFile = (file: string): void => void files.add(file).add(pathToFileURL(file).href);

/** The `file:line` of a stack frame, or null. The loader keeps lines but not columns. */
export function placeOf(frame: string): string | null {
  return /^\s*at (?:(?!\/|[A-Z]:\\|file:).*? \(|async )?(.+:\d+):\d+\)?$/.exec(frame)?.[1] ?? null;
}

/** The frame of a gate (see safe-points.ts), which stands between a function of Node.js and its real caller. */
const gateFrame = /^\s*at (Object\.)?passGate\b/;

/** The `file:line` of each stack frame outside Node.js itself, innermost first. */
export const placesOf = (stack: unknown): readonly string[] =>
  (typeof stack === 'string' ? stack.split('\n') : [])
    .filter((frame) => !gateFrame.test(frame))
    .flatMap((frame) => placeOf(frame) ?? [])
    .filter((place) => !/^(node:|<anonymous>)/.test(place));

export const isApplicationFile = (file: string): boolean => files.has(file);

export const isApplicationPlace = (place: string): boolean => files.has(place.slice(0, place.lastIndexOf(':')));

/** The `file:line` of each stack frame in the application's own files, innermost first. */
export const applicationPlaces = (stack: unknown): readonly string[] => placesOf(stack).filter(isApplicationPlace);

/** Describes anything that was thrown, even if its getters throw too. */
export function describeThrown(thrown: unknown): { readonly message: string; readonly stack: string | undefined } {
  try {
    if (thrown instanceof Error) {
      // Fall back to the code, because a refused connection to a name with several addresses has no message.
      const message = thrown.message || (thrown as NodeJS.ErrnoException).code || thrown.name;
      return { message: String(message), stack: String(thrown.stack) };
    }
    return { message: typeof thrown === 'object' ? 'not an Error' : String(thrown), stack: undefined };
  } catch {
    return { message: 'a value that cannot be shown', stack: undefined };
  }
}
