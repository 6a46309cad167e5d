/**
 * Whether this process may bypass Node's HTTP server, `Request`, `Response` and the framing of `ws`. Any non-empty value
 * of `KIMBERLITE_NO_FAST_PATHS` turns all of that off. It is read once, so that a connection never changes its path.
 */
export const usesFastPaths: boolean = !globalThis.process?.env['KIMBERLITE_NO_FAST_PATHS'];
