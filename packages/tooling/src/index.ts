export * from './failure.ts';
export * from './interrupt.ts';
export * from './reporter.ts';
