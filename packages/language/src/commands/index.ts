export * from './command-definitions.ts';
export * from './logged-mutation.ts';
export * from './setting-ids.ts';
export * from './stored-rejection.ts';
