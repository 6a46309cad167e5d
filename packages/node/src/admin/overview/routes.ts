import type { NodeEvents } from '@kimberlite/wire';
import { type AdminRoute, replyJson } from '../admin-route.ts';
import type { NodeParts } from '../node-parts.ts';
import { NodeHistory } from './node-history.ts';

/** The routes behind the dashboard. */
export function overviewRoutes(parts: NodeParts): readonly AdminRoute[] {
  const history = new NodeHistory(parts);
  const events = (): NodeEvents => {
    history.observe();
    return { replica: parts.config.replica, events: history.events.after(0) };
  };
  return [{ path: '/events', method: 'GET', role: 'read', serve: (_, response) => replyJson(response, 200, events()) }];
}
