import { fitsShare, Share } from '@kimberlite/base/internal';
import { entriesPerCallerMax, entriesPerNodeMax, entriesPerRoomMax, perCallerInRoomMax } from './limits.ts';
import type { Claim } from './rooms.ts';

export const tooOften = `this caller is in the channel ${perCallerInRoomMax} times, which is the limit for presence; close some subscriptions`;

/** Counts this node's claims against the limits of their callers and tenants. */
export class EntryCounts {
  private readonly onNode = new Share(entriesPerNodeMax);
  /** Its tenants are rooms. */
  private readonly inRooms = new Share();
  private readonly accounts = new Map<Claim, { readonly tenant: number; readonly caller: string }>();

  /** Why a caller cannot add an entry to a room that has `roomSize` of them, or null. */
  problem(tenant: number, caller: string, room: string, roomSize: number): string | null {
    if (roomSize >= entriesPerRoomMax)
      return `${entriesPerRoomMax} subscribers are present in this channel, which is the limit; split it by its parameters`;
    if (this.inRooms.ofCaller({ tenant: room, caller }) >= perCallerInRoomMax) return tooOften;
    if (this.onNode.ofCaller({ tenant, caller }) >= entriesPerCallerMax)
      return `this caller has ${entriesPerCallerMax} presence values, which is the limit; close some subscriptions`;
    const held = this.onNode.ofTenant(tenant);
    if (fitsShare(held + 1, this.onNode.free)) return null;
    return `this tenant has ${held} present subscribers on this node, which is all that fit; spread them over more nodes`;
  }

  add(claim: Claim, tenant: number, caller: string): void {
    if (this.accounts.has(claim)) return;
    this.accounts.set(claim, { tenant, caller });
    this.count(claim, 1);
  }

  delete(claim: Claim): void {
    this.count(claim, -1);
    this.accounts.delete(claim);
  }

  private count(claim: Claim, by: number): void {
    const account = this.accounts.get(claim);
    if (account === undefined) return;
    this.onNode.add(account, by);
    this.inRooms.add({ tenant: claim.room, caller: account.caller }, by);
  }
}
