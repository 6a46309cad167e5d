import type { NodeChannels } from '@kimberlite/wire';
import { type AdminRoute, replyJson } from '../admin/admin-route.ts';
import type { NodeParts } from './node-parts.ts';

/** The most channels in an answer, which keeps it near 100 KB however many tenants have subscribers. */
const channelsMax = 1000;

export const channelsRoute = ({ host, config }: NodeParts): AdminRoute => ({
  path: '/channels',
  method: 'GET',
  role: 'read',
  serve: (_request, response) => {
    const all = host.channels().toSorted((a, b) => b.subscribers - a.subscribers);
    const body: NodeChannels = { replica: config.replica, total: all.length, channels: all.slice(0, channelsMax) };
    replyJson(response, 200, body);
  },
});
