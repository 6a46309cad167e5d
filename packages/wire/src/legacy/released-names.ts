import { features } from '@kimberlite/base';

// Earlier releases exported these. New code uses `features`.

export const forwardingVersion = features.forwarding;
