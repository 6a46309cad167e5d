// better-auth counts an address's requests to each path, such as three sign-ins in ten seconds. Many people can share
// an address, so here that rule applies to one account at one address, and the address as a whole gets a multiple of
// it.
import { unescape } from 'node:querystring';
import { storesProfile, type Visit } from './visit.ts';

/** better-auth's rule for a path: `max` requests in `window` seconds. */
export interface Rule {
  readonly window: number;
  readonly max: number;
}

/** A bound on the requests of one address. */
export interface Limit extends Rule {
  readonly name: string;
  readonly counts: 'failures' | 'successes' | 'all';
  /** How much this request adds to the count. The default is 1. */
  readonly amount?: number;
  readonly runningMax?: number;
  /** The account that the request names. It is exempt from this limit once it has had a success from this address. */
  readonly spares?: string;
}

type Kind = 'guess' | 'message' | 'entry';
/**
 * Where a request names its account: a member of the body, or the cookie. Only that place is read, because a caller
 * could vary the other members to evade the account's limit.
 */
type Source = 'email' | 'username' | 'phoneNumber' | 'cookie';

/**
 * A `guess` checks a password or a code, a `message` sends mail, and an `entry` has no account yet. The first match
 * applies.
 */
const paths: readonly (readonly [RegExp, Kind, Source?])[] = [
  [/^\/sign-in\/email(-otp)?$/, 'guess', 'email'],
  [/^\/email-otp\/(check-verification-otp|verify-email|reset-password)$/, 'guess', 'email'],
  [/^\/sign-in\/username$/, 'guess', 'username'],
  [/^\/(sign-in\/phone-number|phone-number\/(verify|reset-password))$/, 'guess', 'phoneNumber'],
  [/^\/(request-password-reset|send-verification-email|sign-in\/magic-link)$/, 'message', 'email'],
  [/^\/(email-otp\/(send-verification-otp|request-password-reset)|forget-password\/email-otp)$/, 'message', 'email'],
  [/^\/(change-email|two-factor\/send-otp|email-otp\/request-email-change)$/, 'message', 'cookie'],
  [/^\/(change-password|two-factor\/[\w-]+|email-otp\/change-email)$/, 'guess', 'cookie'],
  [/^\/(sign-up\/email|sign-in\/(social|sso|anonymous)|magic-link\/verify)$/, 'entry'],
];

/** The limits of a whole IP address, as multiples of the rate that better-auth allows for the path. */
const factors = { failures: 5, message: 10, entry: 30, guess: 100, session: 100 } as const;
/**
 * The most requests of one address that run at once under a limit. Password hashes share a few threads, so one address
 * must not queue many ahead of other users.
 */
const runningMax = 8;
const cookiesMax = 4;

/**
 * A request's first `free` bytes are not counted, which covers a profile without an inline picture. Nor are bytes
 * beyond `counted`, which is the most that a row holds.
 */
const profileBytes = { free: 2048, counted: 262_144, perWindow: 5_242_880 } as const;

/** A rule with `factor` times the rate. Its window is at least a minute, so that it allows a burst. */
function times(factor: number, { window, max }: Rule): Rule {
  const longer = Math.max(60, window);
  return { window: longer, max: Math.ceil((factor * max * longer) / window) };
}

/**
 * Each session or two-factor challenge that a request names. All of them count, because only better-auth knows which is
 * valid.
 */
function credentialsOf({ headers }: Request, cookieNames: readonly string[]): string[] {
  const values = (headers.get('cookie') ?? '').split(';').flatMap((cookie) => {
    const [name = '', value = ''] = cookie.split('=', 2);
    return cookieNames.includes(name.trim()) ? [value] : [];
  });
  values.push(headers.get('authorization')?.replace(/^bearer/i, '') ?? '');
  const tokens = new Set(values.flatMap((value) => /[\w-]+/.exec(unescape(value)) ?? []));
  // Sort the tokens. A request acquires a slot for each in this order, so two requests cannot deadlock.
  return tokens.size === 0 || tokens.size > cookiesMax ? [''] : [...tokens].sort();
}

/**
 * Limits the bytes of profile data that requests may store. If the module's edition predates `bounded-profiles`, the
 * limit matches better-auth's own rule, which allows 18 full rows a minute.
 */
function limitOfBytes({ path, bytes, hasEdition }: Visit): Limit[] {
  const amount = Math.min(bytes, profileBytes.counted) - profileBytes.free;
  if (amount <= 0 || !(hasEdition ? storesProfile(path) : path.startsWith('/sign-'))) return [];
  const [name, window] = hasEdition ? ['bytes', 3600] : [`bytes ${path}`, 60];
  return [{ name, window, max: profileBytes.perWindow, counts: 'successes', amount, runningMax }];
}

/** The limits that replace `rule`, or null to keep it. `isGeneral` marks better-auth's default for all other paths. */
export function limitsOf(visit: Visit, rule: Rule, isGeneral: boolean, cookieNames: readonly string[]): Limit[] | null {
  const { path, names, request } = visit;
  const ofAddress = (factor: number): Limit => ({ name: path, counts: 'all', ...times(factor, rule) });
  const [, kind, source] = paths.find(([pattern]) => pattern.test(path)) ?? [];
  const bytes = limitOfBytes(visit);
  if (kind === undefined) {
    if (!isGeneral) return null;
    // Never limit signing out or revoking. Another user at the same address could otherwise keep a session from ending.
    return /^\/(sign-out$|revoke-)/.test(path)
      ? []
      : [...bytes, ofAddress(path === '/get-session' ? factors.session : 1)];
  }
  const shared = [...bytes, { runningMax, ...ofAddress(factors[kind]) }];
  if (source === undefined) return shared;
  const accounts = source === 'cookie' ? credentialsOf(request, cookieNames) : [names[source]?.toLowerCase() ?? ''];
  const counts = kind === 'guess' ? 'failures' : 'all';
  const own = accounts.map((account): Limit => ({ name: `${path} ${account}`, counts, ...rule }));
  if (kind !== 'guess') return [...own, ...shared];
  const failures = { name: `failures ${path}`, spares: accounts.join(), ...times(factors.failures, rule) };
  return [...own, { counts, ...failures }, ...shared];
}
