import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import { awsEnv, bucket, startSeaweed } from '../../support/object-store.ts';

export interface Bucket {
  /** An empty location for `--backup`. */
  readonly url: string;
  /** The credentials and the endpoint, which the hosts can reach too. */
  readonly env: Record<string, string>;
  readonly stop: () => Promise<void>;
}

/** SeaweedFS keeps sockets in /tmp, which the workstation shares with the machine. */
const withPrivateTmp = `#!/bin/sh
exec unshare --mount sh -c 'mount -t tmpfs tmp /tmp && exec "$0" "$@"' "$(command -v "$WEED")" "$@"`;

/** Starts SeaweedFS on the workstation's loopback, and forwards a port of the bridge to it. */
export async function startBucket(): Promise<Bucket> {
  writeFileSync('/run/lab/weed', withPrivateTmp.replace('$WEED', process.env['KIMBERLITE_WEED'] ?? 'weed'), {
    mode: 0o755,
  });
  const seaweed = await startSeaweed('/run/lab/weed');
  const target = { host: '127.0.0.1', port: Number(new URL(seaweed.endpoint).port), noDelay: true };
  const forwarder = createServer({ noDelay: true }, (socket) => pipeline(socket, connect(target), socket, () => {}));
  await once(forwarder.listen(9000, '10.77.0.1'), 'listening');
  return {
    url: `s3://${bucket}/app`,
    env: awsEnv('http://10.77.0.1:9000'),
    async stop() {
      forwarder.close();
      await seaweed.stop();
    },
  };
}
