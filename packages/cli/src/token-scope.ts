import { readUnverifiedToken } from '@kimberlite/auth';
import type { Grant } from '@kimberlite/base';
import type { Endpoints } from '@kimberlite/tooling';

/** What the token claims to allow. It only selects what to list; the cluster enforces it. */
export const grantOf = ({ token }: Endpoints): Grant | null =>
  token === undefined ? null : readUnverifiedToken(token());
