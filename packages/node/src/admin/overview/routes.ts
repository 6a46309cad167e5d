import type { AdminRoute } from '../admin-route.ts';
import type { NodeParts } from '../node-parts.ts';

export const overviewRoutes = (_parts: NodeParts): readonly AdminRoute[] => [];
