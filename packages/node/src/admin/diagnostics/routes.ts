import type { AdminRoute } from '../admin-route.ts';
import type { NodeParts } from '../node-parts.ts';

export const diagnosticRoutes = (_parts: NodeParts): readonly AdminRoute[] => [];
