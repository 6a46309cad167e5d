import type { IncomingHttpHeaders } from 'node:http';
import type { ActionCallers } from '@kimberlite/app-runtime';
import { err, ok, type Result } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { type Answer, refusal } from '@kimberlite/node-base/answers';
import { LogThrottle } from '../logging/log-throttle.ts';

const overridden =
  "?tenantId= overrode a request's Kimberlite-Tenant header, so a link such as a password reset can lead to another tenant's host; name the edition 0.6 in defineFunctions to refuse such requests";
const throttle = new LogThrottle();

/**
 * Returns the tenant that a route's request names in its `Kimberlite-Tenant` header or `tenantId` parameter, or else
 * `fallback`. A parameter that contradicts the header is unsafe: a proxy sets the header by host name, and handlers
 * build links from that name, so one tenant's links would point to the host of another.
 */
export function routeTenant(
  { parameter, headers }: { readonly parameter: string | null; readonly headers: IncomingHttpHeaders },
  fallback: number,
  { actionCallers, logger }: { readonly actionCallers: ActionCallers; readonly logger: Logger },
): Result<number, Answer> {
  const header = headers['kimberlite-tenant'];
  const tenant = String(parameter ?? header ?? fallback);
  if (!/^[1-9]\d{0,14}$/.test(tenant))
    return err(refusal(400, 'WrongUsage', 'select the tenant with a positive integer, such as ?tenantId=1'));
  if (header !== undefined && header !== tenant) {
    const why = `?tenantId=${tenant} contradicts the header Kimberlite-Tenant; remove the parameter`;
    if (actionCallers.actions.isTenantHeaderBinding) return err(refusal(400, 'WrongUsage', why));
    if (throttle.shouldLog(overridden)) logger.write('warn', overridden, {});
  }
  return ok(Number(tenant));
}
