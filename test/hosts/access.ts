import { readdirSync, readFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { createToken } from '@kimberlite/auth';
import { type ClusterStatus, clusterStatus } from '@kimberlite/client';
import { expect } from 'vitest';
import type { Lab } from './lab/lab.ts';

/** The nodes of a lab share their cores, so they get longer to answer each other. */
export const failureTimeoutMs = 3000;

const httpTimeoutMs = 30_000;

/** An administrator's options for `connect`, from a cluster's directory in the lab's. */
export function accessOf(lab: Lab, cluster = 'cluster') {
  const directory = join(lab.directory, cluster);
  const read = (name: string) => readFileSync(join(directory, name), 'utf8');
  const configs = readdirSync(directory).filter((name) => /^node-\d\.yaml$/.test(name));
  return {
    endpoints: configs.map((name) => /^advertisedClient: "?([^"\s]+)/m.exec(read(name))[1]),
    tls: { ca: () => read('ca.pem') },
    token: () =>
      createToken({ key: read('signing-key.pem'), role: 'admin', tenantId: 'all', subject: 'test', ttlMs: 3_600_000 }),
  };
}

export function statusOf(lab: Lab, cluster?: string): Promise<ClusterStatus> {
  const { endpoints, ...options } = accessOf(lab, cluster);
  return clusterStatus(endpoints, options);
}

/** Waits until this many nodes have caught up. */
export async function caughtUp(lab: Lab, count: number): Promise<void> {
  const current = async () => (await statusOf(lab)).replicas.filter(({ health }) => health?.isCaughtUp).length;
  await expect.poll(current, { timeout: 120_000, interval: 500 }).toBe(count);
}

/**
 * Returns the body, and throws unless the status is 200. Like a browser, it tries the name's addresses until one
 * accepts.
 */
export function httpsGet(url: string, ca: string): Promise<string> {
  return new Promise((resolve, reject) => {
    get(url, { ca, agent: false, signal: AbortSignal.timeout(httpTimeoutMs) }, (response) => {
      const { statusCode } = response;
      text(response).then(
        (body) => (statusCode === 200 ? resolve(body) : reject(new Error(`${statusCode} ${body}`))),
        reject,
      );
    }).on('error', reject);
  });
}
