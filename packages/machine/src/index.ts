// `kimberlite/machine`: what the module of a state machine imports.
/** [zod](https://zod.dev), for the schemas of commands. */
export { z } from 'zod';
export { defineMachine } from './define-machine.ts';
export type * from './definition.ts';
export * from './effects.ts';
