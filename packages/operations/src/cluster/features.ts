import { archivers } from './archivers.ts';
import { checks } from './checks.ts';
import { https } from './https.ts';
import type { Feature } from './model.ts';
import { nat } from './nat.ts';
import { packages } from './packages.ts';
import { restoring } from './restore-marker.ts';
import { secrets } from './secrets.ts';
import { software } from './software.ts';
import { webhook } from './webhook.ts';

/**
 * Within a stage, steps run in this order. `restoring` is last, so that a repeated restore continues until all is done.
 */
export const features: readonly Feature[] = [
  checks,
  nat,
  software,
  packages,
  secrets,
  webhook,
  archivers,
  https,
  restoring,
];
