import type { ClientRequest, Replica } from '@kimberlite/vsr';

/** Finds out whether writes take longer than the time between two checks, without timing each of them. */
export class WriteProbe {
  /** The head and the last queued request at the previous check. */
  private head = 0;
  private request: ClientRequest | undefined;

  /** Whether a write that was queued or prepared at the previous check is still not applied. */
  check<State>(r: Replica<State>): boolean {
    const { head, request } = this;
    this.head = r.head;
    this.request = r.intake.queue.at(-1);
    if (r.applied < head) return true;
    const entry = request && r.clientTable.sessions.get(request.client);
    return request !== undefined && entry?.session === request.session && entry.executed < request.number;
  }
}
