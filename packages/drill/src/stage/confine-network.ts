import type * as Net from 'node:net';

/**
 * Lets a process open TCP connections only to this machine and to `hosts`. Withholding environment variables is not
 * enough: an application could still reach a real service with a hard-coded key or a cloud machine's role. This
 * prevents accidents, and is no sandbox. Its source text is preloaded, so it must refer to nothing outside itself.
 */
export function confineNetwork(net: typeof Net, hosts: readonly string[]): void {
  const local = /^((.+\.)?localhost|(::ffff:)?127(\.\d+){3}|::1?|0\.0\.0\.0)$/;
  const { connect } = net.Socket.prototype;
  net.Socket.prototype.connect = function (this: Net.Socket, ...args: unknown[]): Net.Socket {
    // `net.connect` passes its arguments as one array.
    const [first, second] = args.flat();
    const { host, path } = (typeof first === 'object' ? Object(first) : { host: second }) as Record<string, unknown>;
    const name = typeof host === 'string' && host !== '' && !path ? host.toLowerCase() : 'localhost';
    if (local.test(name) || hosts.includes(name)) return Reflect.apply(connect, this, args);
    const fix = "use a mock, or allow the host by putting its URL into the workload's env";
    const error = new Error(`a drill repeats actions, so it does not connect to ${name}; ${fix}`);
    // Mark the socket as connecting, so that writes wait for the error as they do for a refused connection.
    Object.assign(this, { connecting: true });
    setImmediate(() => this.destroy(error));
    return this;
  };
}

/** The hosts of the values that are URLs. */
export const hostsIn = (env: Readonly<Record<string, string>>): string[] =>
  Object.values(env).flatMap((value) =>
    URL.canParse(value) ? new URL(value).hostname.replace(/^\[|\]$/g, '').toLowerCase() || [] : [],
  );
