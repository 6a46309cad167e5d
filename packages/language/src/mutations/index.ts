export * from './change-entries.ts';
export * from './mutation-codec.ts';
