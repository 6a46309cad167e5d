export * from './expression-tree.ts';
export * from './operators.ts';
export * from './own-conditions.ts';
export * from './packed-where.ts';
export * from './result-digest.ts';
export * from './signatures.ts';
export * from './sql-nulls.ts';
export * from './with-counts.ts';
