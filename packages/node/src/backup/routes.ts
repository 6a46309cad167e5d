import type { AdminRoute } from '../admin/admin-route.ts';
import type { NodeParts } from '../admin/node-parts.ts';

export const backupRoutes = (_parts: NodeParts): readonly AdminRoute[] => [];
