// Hooks for the cases in which better-auth reports success, as of a sign-out or a password reset, but leaves a session
// alive that should have ended.
import type { AuthContext, BetterAuthPlugin, Session } from 'better-auth';
import { APIError, createAuthMiddleware } from 'better-auth/api';

// better-auth copies its context for each request, so a hook can replace a member for that request alone.
type Context = AuthContext & {
  returned?: unknown;
  responseHeaders?: Headers | undefined;
  hasKeptSession?: () => boolean;
  onSessionStored?: (session: Session) => Promise<void>;
};

/** better-auth lists this many rows by default, and runs delete hooks only for those. */
const listedRowsDefault = 100;

/** Notices when a sign-out fails to delete its session, which better-auth would only log. */
function watchSignOut(context: Context): void {
  const { internalAdapter } = context;
  let hasFailed = false;
  context.hasKeptSession = () => hasFailed;
  context.internalAdapter = {
    ...internalAdapter,
    deleteSession: (token) =>
      internalAdapter.deleteSession(token).catch((error: unknown) => {
        hasFailed = true;
        throw error;
      }),
  };
}

function reportSignOut({ hasKeptSession, responseHeaders }: Context): void {
  if (hasKeptSession?.() !== true) return;
  // Do not clear the cookie or redirect, because the browser needs its cookie to try signing out again.
  for (const name of ['set-cookie', 'location']) responseHeaders?.delete(name);
  throw new APIError('SERVICE_UNAVAILABLE', { code: 'FAILED_TO_SIGN_OUT', message: 'Signing out failed. Try again.' });
}

/** Revokes the user's other sessions that better-auth has missed. It revokes only the first ones that it lists. */
async function revokeRemaining({ adapter, internalAdapter, options, returned, session: own }: Context): Promise<void> {
  if (own === null || returned instanceof Error) return;
  const model = 'session';
  const others = await adapter.findMany<{ token: string }>({
    model,
    where: [
      { field: 'userId', value: own.user.id },
      { field: 'token', operator: 'ne', value: own.session.token },
      { field: 'expiresAt', operator: 'gt', value: new Date() },
    ],
    select: ['token'],
    limit: Infinity,
  });
  const step = Math.min(listedRowsDefault, options.advanced?.database?.defaultFindManyLimit || Infinity);
  for (let from = 0; from < others.length; from += step) {
    const tokens = others.slice(from, from + step).map(({ token }) => token);
    await internalAdapter.deleteSessions(tokens);
    // If a hook keeps one session, better-auth deletes none of the list. Delete them one by one then.
    if ((await adapter.count({ model, where: [{ field: 'token', operator: 'in', value: tokens }] })) > 0)
      for (const token of tokens) await internalAdapter.deleteSession(token);
  }
}

/**
 * Returns a function that finds whether the password that this request has checked is still the user's, or has been
 * replaced by `ownHash`.
 */
function watchPassword(context: Context): (userId: string, ownHash?: string) => Promise<boolean> {
  const { internalAdapter, password } = context;
  let checked: { hash: string; password: string } | undefined;
  context.password = { ...password, verify: (given) => password.verify((checked = given)) };
  return async (userId, ownHash) => {
    if (checked === undefined) return true;
    const hash = (await internalAdapter.findCredentialAccount(userId))?.password;
    if (ownHash !== undefined && hash === ownHash) return true;
    // If the hash has changed, verify the password against it. The application may only have stored a stronger hash of
    // the same password.
    return hash === checked.hash || (typeof hash === 'string' && password.verify({ ...checked, hash }));
  };
}

/**
 * Makes a sign-in check the password and the ban again once its session is stored. The first check is slow, so a
 * password reset or a ban can commit during it, too early to delete the new session. A reset that commits after the
 * second check does find the session.
 *
 * The application's hooks may change the password themselves, as to spend a temporary one. So the check comes before the
 * hooks that follow the session's creation, and accepts a password that the request has set in place of a valid one.
 */
function recheckSignIn(context: Context, mustFinish = false): void {
  const { internalAdapter } = context;
  const isStillValid = watchPassword(context);
  let ownHash: string | undefined;
  const verdicts = new Map<string, boolean>();
  async function noteChange(userId: string, hash: string): Promise<void> {
    if (await isStillValid(userId, ownHash)) ownHash = hash;
  }
  async function mayEnter(userId: string): Promise<boolean> {
    const user = context.hasPlugin('admin') ? await internalAdapter.findUserById(userId) : null;
    return (user === null || Reflect.get(user, 'banned') !== true) && isStillValid(userId, ownHash);
  }
  context.onSessionStored = async ({ token, userId }) => void verdicts.set(token, await mayEnter(userId));
  context.internalAdapter = {
    ...internalAdapter,
    async updatePassword(userId, hash) {
      await noteChange(userId, hash);
      return internalAdapter.updatePassword(userId, hash);
    },
    async updateAccount(id, data) {
      if (typeof data.password === 'string') {
        const where = [{ field: 'id', value: id }];
        const account = await context.adapter.findOne<{ userId: string }>({ model: 'account', where });
        if (account !== null) await noteChange(account.userId, data.password);
      }
      return internalAdapter.updateAccount(id, data);
    },
    async createSession(userId, ...rest) {
      const session = await internalAdapter.createSession(userId, ...rest);
      if (!session || (verdicts.get(session.token) ?? (await mayEnter(userId)))) return session;
      await internalAdapter.deleteSession(session.token);
      if (mustFinish) return session;
      throw new APIError('UNAUTHORIZED', {
        code: 'FAILED_TO_CREATE_SESSION',
        message: 'The account has changed. Sign in again.',
      });
    },
  };
}

/**
 * Makes a password change check the old password again, in the transaction that writes the new one. Otherwise the
 * change would overwrite a reset that commits during the first check, and an intruder who repeats changes could undo
 * every reset.
 */
function recheckChange(context: Context): void {
  const { internalAdapter } = context;
  const isStillValid = watchPassword(context);
  let account: { id: string; userId: string } | null = null;
  context.internalAdapter = {
    ...internalAdapter,
    async findCredentialAccount(userId) {
      const found = await internalAdapter.findCredentialAccount(userId);
      account ??= found;
      return found;
    },
    async updateAccount(id, data) {
      if (id === account?.id && data.password !== undefined && !(await isStillValid(account.userId)))
        throw new APIError('BAD_REQUEST', { code: 'INVALID_PASSWORD', message: 'Invalid password' });
      return internalAdapter.updateAccount(id, data);
    },
  };
}

const hook = (paths: readonly string[], handle: (context: Context) => void | Promise<void>) => ({
  matcher: ({ path = '' }: { path?: string | undefined }) => paths.includes(path),
  handler: createAuthMiddleware(async ({ context }) => handle(context)),
});

/** Lets `recheckSignIn` see a new session before any other hook does. It must be the first plugin. */
export const storedSessions: BetterAuthPlugin = {
  id: 'kimberlite-stored-sessions',
  init: () => ({
    options: {
      databaseHooks: {
        session: {
          create: {
            after: async (session, request) => (request?.context as Context | undefined)?.onSessionStored?.(session),
          },
        },
      },
    },
  }),
};

export const endingAccess: BetterAuthPlugin = {
  id: 'kimberlite-ending-access',
  hooks: {
    before: [
      hook(['/sign-out'], watchSignOut),
      hook(['/sign-in/email', '/sign-in/username', '/sign-in/phone-number'], recheckSignIn),
      // Let these requests finish even if the recheck fails. They replace the session midway, and failing there would
      // leave a second factor enabled, but without its secret.
      hook(['/two-factor/enable', '/two-factor/disable'], (context) => recheckSignIn(context, true)),
      hook(['/change-password'], recheckChange),
    ],
    after: [hook(['/sign-out'], reportSignOut), hook(['/revoke-other-sessions'], revokeRemaining)],
  },
};
