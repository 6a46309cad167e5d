// The workstation cannot reach the registry, so `npm run test:hosts` runs this file first, to build the releases.
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { buildCommit } from '../compat/release/build-commit.mjs';

const { RELEASE_BUILDS, LAB_TOOLS, XDG_CACHE_HOME } = process.env;
const cache = LAB_TOOLS === undefined ? XDG_CACHE_HOME || join(homedir(), '.cache') : dirname(LAB_TOOLS);

function built(name, protocol, commit) {
  const checkout = buildCommit(commit, resolve(RELEASE_BUILDS ?? join(cache, 'kimberlite-releases'), commit));
  return { name, protocol, checkout };
}

/** The oldest release that `cluster up` takes over. */
export const oldestRelease = built('0.5.0', 5, 'dc61120');

/** The newest release. */
export const previousRelease = built('0.6.0', 6, 'fda5609');
