import type { LoadedCredentials } from '../../security/loaded-credentials.ts';
import { type AdminRoute, replyJson } from '../admin-route.ts';
import type { NodeParts } from '../node-parts.ts';
import { describeInstallation } from './installation.ts';
import { describeSystem } from './system.ts';

/** The routes behind `kimberlite sysdump` and `rotate`. They need the role `read`, because a lagging node admits no `admin`. */
export function diagnosticRoutes({ config, settings, directory, security }: NodeParts): readonly AdminRoute[] {
  const serve: AdminRoute['serve'] = async (_, response) => {
    const installation = await describeInstallation(settings.current, directory.path);
    replyJson(response, 200, {
      system: describeSystem(),
      uptimeSeconds: Math.round(process.uptime()),
      ...installation,
    });
  };
  const serveCredentials: AdminRoute['serve'] = (_, response) => {
    const { clusterId: cluster, replica } = config;
    replyJson(response, 200, { cluster, replica, ...security.loaded() } satisfies LoadedCredentials);
  };
  return [
    { path: '/diagnostics', method: 'GET', role: 'read', serve },
    { path: '/credentials', method: 'GET', role: 'read', serve: serveCredentials },
  ];
}
