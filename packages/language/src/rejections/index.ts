export * from './explain-value.ts';
export * from './invalid-input.ts';
export * from './reject-common.ts';
export * from './reject-request.ts';
export * from './shown-values.ts';
export * from './validation-problems.ts';
