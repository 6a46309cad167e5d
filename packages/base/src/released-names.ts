import { features } from './features.ts';

// Earlier releases exported these. New code uses `features`.

export const watchProgressVersion = features['watch-progress'];
