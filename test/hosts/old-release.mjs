// The workstation cannot reach the registry, so `npm run test:hosts` runs this file first, to build the release.
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { buildCommit } from '../compat/release/build-commit.mjs';

const { RELEASE_BUILDS, LAB_TOOLS, XDG_CACHE_HOME } = process.env;
const cache = LAB_TOOLS === undefined ? XDG_CACHE_HOME || join(homedir(), '.cache') : dirname(LAB_TOOLS);
const commit = 'dc61120';

/** A built checkout of 0.5.0. */
export const oldRelease = buildCommit(commit, resolve(RELEASE_BUILDS ?? join(cache, 'kimberlite-releases'), commit));
