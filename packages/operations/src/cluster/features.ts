import type { Feature } from './model.ts';

/** Within a stage, steps run in this order. */
export const features: readonly Feature[] = [];
