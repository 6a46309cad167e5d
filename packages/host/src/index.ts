export { FewATurn } from './few-a-turn.ts';
export { heapPerBudgetByte } from './heap-meter.ts';
export type * from './host-options.ts';
export * from './host.ts';
export type * from './ports.ts';
export { scrubSecondsDefault } from './scrub-watch.ts';
