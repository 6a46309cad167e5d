// `kimberlite/machine`: what the module of a state machine imports.
export { z } from 'zod';
export { defineMachine } from './define-machine.ts';
export type * from './definition.ts';
export * from './effects.ts';
