import { fitsShare, Share } from '@kimberlite/base/internal';
import { entriesPerCallerMax, entriesPerNodeMax, entriesPerRoomMax } from './limits.ts';
import type { Claim } from './rooms.ts';

/** Counts this node's claims against the limits of their callers and tenants. */
export class EntryCounts {
  private readonly share = new Share(entriesPerNodeMax);
  private readonly accounts = new Map<Claim, { readonly tenant: number; readonly caller: string }>();

  /** Why a caller cannot add an entry to a room that has `roomSize` of them, or null. */
  problem(tenant: number, caller: string, room: string, roomSize: number): string | null {
    if (roomSize >= entriesPerRoomMax)
      return `${entriesPerRoomMax} subscribers are present in this channel, which is the limit; split it by its parameters`;
    if (this.share.ofCaller({ tenant, caller: `${room} ${caller}` }) >= entriesPerCallerMax)
      return `this caller is present in the channel ${entriesPerCallerMax} times, which is the limit; close some subscriptions`;
    const held = this.share.ofTenant(tenant);
    if (fitsShare(held + 1, this.share.free)) return null;
    return `this tenant has ${held} present subscribers on this node, which is all that fit; spread them over more nodes`;
  }

  add(claim: Claim, tenant: number, caller: string): void {
    if (this.accounts.has(claim)) return;
    const account = { tenant, caller: `${claim.room} ${caller}` };
    this.accounts.set(claim, account);
    this.share.add(account, 1);
  }

  delete(claim: Claim): void {
    const account = this.accounts.get(claim);
    if (account !== undefined && this.accounts.delete(claim)) this.share.add(account, -1);
  }
}
