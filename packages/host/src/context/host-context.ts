import type { Log } from '@kimberlite/log';
import type { Event, Replica } from '@kimberlite/vsr';
import type { HostOptions } from './host-options.ts';

/** What the host gives its parts. The replica and the log are undefined until it boots. */
export interface HostContext<State, E = unknown> {
  readonly host: HostOptions<State, E>;
  readonly replica: () => Replica<State> | undefined;
  readonly log: () => Log | undefined;
  readonly post: (event: Event) => void;
}
