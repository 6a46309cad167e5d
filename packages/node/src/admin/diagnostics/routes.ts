import { type AdminRoute, replyJson } from '../admin-route.ts';
import type { NodeParts } from '../node-parts.ts';
import { describeInstallation } from './installation.ts';
import { describeSystem } from './system.ts';

/** The route behind `kimberlite sysdump`. It needs the role `read`, because a lagging node admits no `admin`. */
export function diagnosticRoutes({ settings, directory }: NodeParts): readonly AdminRoute[] {
  const serve: AdminRoute['serve'] = async (_, response) => {
    const installation = await describeInstallation(settings.current, directory.path);
    replyJson(response, 200, {
      system: describeSystem(),
      uptimeSeconds: Math.round(process.uptime()),
      ...installation,
    });
  };
  return [{ path: '/diagnostics', method: 'GET', role: 'read', serve }];
}
