import type { LoadedCredentials } from '../../security/loaded-credentials.ts';
import { type AdminRoute, replyJson } from '../../admin/admin-route.ts';
import type { NodeParts } from '../node-parts.ts';
import { describeInstallation } from './installation.ts';
import { describeSystem } from './system.ts';

/**
 * The admin route that describes the node's loaded certificates and keys. It is also served on the client port, where
 * any node can forward it.
 */
export const credentialsPath = '/credentials';

export function loadedCredentials(
  parts: Pick<NodeParts, 'config' | 'security' | 'publicCertificate'>,
): LoadedCredentials {
  const { config, security } = parts;
  const publicCertificate = parts.publicCertificate?.status();
  return { cluster: config.clusterId, replica: config.replica, ...security.loaded(), publicCertificate };
}

/** The routes behind `kimberlite sysdump` and `rotate`. */
export function diagnosticRoutes(parts: NodeParts): readonly AdminRoute[] {
  const { settings, directory } = parts;
  const serve: AdminRoute['serve'] = async (_, response) => {
    const installation = await describeInstallation(settings.current, directory.path);
    replyJson(response, 200, {
      system: describeSystem(),
      uptimeSeconds: Math.round(process.uptime()),
      ...installation,
    });
  };
  const serveCredentials: AdminRoute['serve'] = (_, response) => replyJson(response, 200, loadedCredentials(parts));
  return [
    // Require only the `read` role. A lagging node refuses requests that need `admin`, and may be the very node that
    // needs a bug report.
    { path: '/diagnostics', method: 'GET', role: 'read', serve },
    // This route needs the admin role, because it names the holders of tokens.
    { path: credentialsPath, method: 'GET', role: 'admin', serve: serveCredentials },
  ];
}
