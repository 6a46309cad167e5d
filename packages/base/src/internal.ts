// `@kimberlite/base/internal`: names that only other packages need. It is not public.
export { type Account, accountOf, subjectKey } from './fairness/account.ts';
export { FairQueue, type Lane } from './fairness/fair-queue.ts';
export * from './fairness/share.ts';
export { errorMessage } from './error-message.ts';
export { formatSize } from './format-size.ts';
export { isObject } from './is-object.ts';
export { longText } from './long-text.ts';
export { YoungMap } from './young-map.ts';
export { type MakeObject, objectLiterals } from './object-literals.ts';
