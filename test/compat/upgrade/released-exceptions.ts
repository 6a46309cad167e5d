import type { Exception } from './released-outcomes.ts';

/**
 * By release, its tests that fail against this build. A test belongs here only if it pins something that no program relies on, such
 * as the newest version or a wrong result. For any other, restore the behaviour, or put the change into an edition.
 */
export const exceptions: Readonly<Record<string, readonly Exception[]>> = {
  '0.5.0': [],
};
