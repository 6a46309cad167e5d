export * from './check-values.ts';
export * from './members.ts';
export * from './parse-command.ts';
export * from './prepare-shape.ts';
export * from './read-call.ts';
export * from './shape-trie.ts';
export * from './write-call.ts';
export { writeValue } from './write-value.ts';
