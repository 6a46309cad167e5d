import { features } from '@kimberlite/base';

// Earlier releases exported these. New code uses `features` and `LoggedMutation`.

export type { LoggedMutation as LoggedRun } from '@kimberlite/language/commands';
export const constraintsVersion = features.constraints;
export const fairSharesVersion = features['fair-shares'];
export const functionsVersion = features.functions;
export const relationsVersion = features.relations;
export const shapesVersion = features['shaped-calls'];
export const storedRejectionsVersion = features['stable-replies'];
