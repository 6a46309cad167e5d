import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';

// The pages and headings that releases name in messages, alerts and generated files. Users keep those, so this list
// only grows. When a page moves, leave one that starts with "# Moved" and has the listed headings.
const released: Record<string, readonly string[]> = {
  'deploy/runbook.md': [
    'a-function-fails',
    'a-move-is-stuck',
    'a-node-is-quarantined',
    'a-replica-is-behind',
    'backups-are-late',
    'cache-misses',
    'certificate-expiry',
    'clocks',
    'damage-on-a-disk',
    'failed-reload',
    'frequent-failovers',
    'full-disk',
    'lost-node',
    'no-primary',
    'out-of-memory',
    'peers-cannot-connect',
    'slow-disk',
    'slow-network',
    'slow-requests',
    'started-actions-fail-or-wait',
    'the-archive-has-a-gap',
    'the-budget-is-filling',
    'the-identity-provider-is-unreachable',
    'timers-are-retried',
    'warnings',
    'writes-are-refused',
  ],
  'deploy/helm/kimberlite/README.md': [
    'grow-to-five-nodes',
    'install',
    'lost-volume',
    'restore',
    'when-a-volume-is-formatted',
  ],
  'deploy/kubernetes/README.md': [],
  'docs/operations/clocks.md': [],
  'docs/operations/deployment.md': ['deploying-functions', 'slow-or-distant-hosts', 'the-process-of-actions'],
  'docs/operations/membership.md': [],
  'docs/operations/memory.md': ['sizing'],
  'docs/operations/object-storage.md': ['versioning'],
  'docs/operations/security.md': ['your-own-ca'],
  'docs/operations/upgrades.md': ['holding-the-version'],
  'docs/operations/zones.md': [],
  'docs/tutorial.md': [],
  'sim/PITFALLS.md': [],
};

it.each(Object.entries(released))('%s has the headings that releases link to', (page, anchors) => {
  const prose = readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8').replace(/^ *```.*?^ *```/gms, '');
  const present = [...prose.matchAll(/^#+ (.+)$/gm)].map(([, title = '']) => title.toLowerCase().replaceAll(' ', '-'));
  expect(anchors.filter((anchor) => !present.includes(anchor))).toEqual([]);
});
