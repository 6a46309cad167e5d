import { type AdminRoute, replyJson } from '../admin/admin-route.ts';
import type { NodeParts } from './node-parts.ts';
import { movedTenants, pageOf, presentTenants } from '../usage/tenant-reports.ts';

export const tenantsRoute = ({ usage, config }: NodeParts): AdminRoute => ({
  path: '/tenants',
  method: 'GET',
  role: 'read',
  serve: (_request, response, query) => {
    const refuse = (status: number, reason: string): void => replyJson(response, status, { ok: false, reason });
    if (usage === undefined) return refuse(404, 'this cluster runs a custom state machine, which has no tenants');
    const { state, ledger } = usage;
    if (state === null) return refuse(503, 'this node has not loaded its state; try again shortly');
    const nowMs = performance.now();
    const page = pageOf([...presentTenants(state, ledger, nowMs), ...movedTenants(state, ledger, nowMs)], query);
    return page.ok ? replyJson(response, 200, { replica: config.replica, ...page.value }) : refuse(400, page.error);
  },
});
