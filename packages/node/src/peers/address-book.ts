import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replicasMax } from '@kimberlite/base';
import type { Logger } from '@kimberlite/host';
import { addressLengthMax } from '@kimberlite/wire';
import { z } from 'zod';
import { type Address, formatAddress, isLoopback, isWildcard, parseAddress } from '../config/address.ts';
import { SavedFile } from '../platform/saved-file.ts';

const text = z.string().max(addressLengthMax);

/** What this node found out about a peer that announces an address other than the listed ones. */
const findingSchema = z.object({
  /**
   * The peer's address in this node's `replicas` setting when the finding was made. The finding is discarded if that
   * address changes.
   */
  configured: text.nullable(),
  announced: text,
  /** True if the peer has moved to `announced`. False if it answered at a listed address, as behind a proxy or NAT. */
  hasMoved: z.boolean(),
});
type Finding = z.infer<typeof findingSchema>;

/** The file needs no checksum, because a wrong address only fails a handshake. */
const fileSchema = z.object({
  replicas: z.array(findingSchema.nullable()).max(replicasMax),
  /**
   * Addresses at which to look for each replica, from `saveAddressHints`. They last until the node next saves the file.
   */
  hints: z.array(text.nullable()).max(replicasMax).optional(),
});
const fileName = 'addresses.json';

/**
 * Leaves the peer addresses that the cluster reports, by replica, in a directory that `recover` has prepared. A node
 * at a new address could otherwise find no peer if all those in its `replicas` have moved too.
 */
export async function saveAddressHints(
  { dataDir, replicas }: { readonly dataDir: string; readonly replicas: readonly Address[] },
  reported: readonly (string | undefined)[],
): Promise<void> {
  const hints = Array.from(reported, (address, i) =>
    address === textOf(replicas[i] ?? null) ? null : (address ?? null),
  );
  if (hints.every((hint) => hint === null)) return;
  await writeFile(join(dataDir, fileName), JSON.stringify({ replicas: [], hints }), { mode: 0o600, flush: true });
}

interface Entry {
  configured: Address | null;
  /** The peer's address according to the membership in the replicated log. */
  logged: Address | null;
  /** The listed address to try first: the last that worked or changed. */
  preferred: Address | null;
  finding: Finding | null;
  /** Addresses at which the peer is said to be, by the replica that said so. They are tried, never trusted. */
  readonly claims: Map<number, string>;
}

export interface AddressBookOptions {
  readonly replica: number;
  readonly configured: readonly Address[];
  /** Null for a node in memory. */
  readonly directory: string | null;
  readonly logger: Logger;
}

const textOf = (address: Address | null): string | null => address && formatAddress(address);
const includes = (all: readonly Address[], address: Address): boolean => all.map(textOf).includes(textOf(address));
const distinct = (all: readonly (Address | null)[]): readonly Address[] => [
  ...new Map(all.flatMap((address) => (address === null ? [] : [[formatAddress(address), address] as const]))).values(),
];

/**
 * Where to reach each peer. The listed addresses, from `replicas` and the log, win whenever the peer answers at one.
 * An address that a peer announces is adopted only after this node has dialled it and completed a handshake there.
 */
export class AddressBook {
  private readonly options: AddressBookOptions;
  private readonly entries: readonly Entry[];
  private readonly file: SavedFile;

  constructor(options: AddressBookOptions) {
    const { directory, logger, configured } = options;
    this.options = options;
    const contents = () => ({ replicas: this.entries.map(({ finding }) => finding) });
    this.file = new SavedFile({ directory, name: fileName, what: "the peers' addresses", contents, logger });
    const { replicas: saved = [], hints = [] } = fileSchema.safeParse(this.file.read()).data ?? {};
    this.entries = Array.from({ length: replicasMax }, (_, replica) => {
      const [address = null, finding = null] = [configured[replica], saved[replica]];
      const isCurrent = finding?.configured === textOf(address);
      return {
        configured: address,
        logged: null,
        preferred: null,
        finding: isCurrent ? finding : null,
        claims: new Map(),
      };
    });
    for (const [replica, hint] of hints.entries()) this.claim(replica, options.replica, hint ?? undefined);
    // Save at once if a change of `replicas` has voided a finding. Otherwise it would apply again if that entry were
    // changed back.
    if (saved.some((finding, replica) => finding !== this.entry(replica).finding)) this.file.save();
  }

  /** Takes a new `replicas`. A changed entry discards what was learned about that peer. */
  configure(addresses: readonly Address[]): void {
    for (const [replica, entry] of this.entries.entries()) {
      const address = addresses[replica] ?? null;
      if (textOf(address) === textOf(entry.configured)) continue;
      entry.configured = address;
      entry.preferred = address;
      this.setFinding(entry, null);
    }
  }

  /** Takes the addresses in the log, where an empty one means the configured address. */
  meet(addresses: readonly string[]): void {
    for (const [replica, entry] of this.entries.entries()) {
      const parsed = parseAddress(addresses[replica] ?? '');
      if (!parsed.ok || textOf(parsed.value) === textOf(entry.logged)) continue;
      entry.logged = parsed.value;
      entry.preferred = parsed.value;
    }
  }

  /** Records where `by` says that a peer is. Undefined withdraws the claim. */
  claim(replica: number, by: number, address: string | undefined): void {
    const { claims } = this.entry(replica);
    if (address === undefined) claims.delete(by);
    else claims.set(by, address);
  }

  /** Where the peer's port is. There are two addresses if the log and the configuration disagree. */
  current(replica: number): readonly Address[] {
    const learned = this.learned(replica);
    return learned === null ? this.listed(replica) : [learned];
  }

  /** Where to look for a peer that is not connected, best first. */
  candidates(replica: number): readonly Address[] {
    const claimed = [...this.entry(replica).claims.values()].map((claim) => this.unlisted(replica, claim));
    return distinct([this.learned(replica), ...this.listed(replica), ...claimed]);
  }

  /**
   * The addresses to probe, in order, to find out where a connected peer listens. Empty unless the peer announces an
   * unlisted address or is known to have moved.
   */
  doubts(replica: number, announced: string): readonly Address[] {
    const address = this.unlisted(replica, announced);
    const learned = this.learned(replica);
    if (address === null && learned === null) return [];
    return distinct([...this.listed(replica), textOf(address) === textOf(learned) ? null : address]);
  }

  /**
   * Records the address that a peer announced when it dialled this node. An address from the configuration or the log
   * is accepted at once; any other is only a candidate to check.
   */
  accepted(replica: number, announced: string | undefined): void {
    const address = this.listed(replica).find((listed) => textOf(listed) === announced);
    if (address === undefined) this.claim(replica, replica, announced);
    else this.reached(replica, address, announced);
  }

  /** This node dialled `address`, and the peer completed a handshake there. */
  reached(replica: number, address: Address, announced: string | undefined): void {
    const entry = this.entry(replica);
    const [configured, at] = [textOf(entry.configured), formatAddress(address)];
    const before = textOf(this.learned(replica));
    entry.claims.delete(replica);
    if (entry.claims.delete(this.options.replica)) this.file.save();
    if (includes(this.listed(replica), address)) {
      entry.preferred = address;
      const isIndirect = announced !== undefined && announced !== at;
      this.setFinding(entry, isIndirect ? { configured, announced, hasMoved: false } : null);
    } else this.setFinding(entry, { configured, announced: at, hasMoved: true });
    if (textOf(this.learned(replica)) === before) return;
    this.options.logger.write('info', 'a replica has a new address', { peer: replica, address: at, configured });
  }

  /** Resolves when the pending save has ended. */
  close(): Promise<void> {
    return this.file.close();
  }

  private entry(replica: number): Entry {
    return this.entries[replica] as Entry;
  }

  private listed(replica: number): readonly Address[] {
    const { preferred, logged, configured } = this.entry(replica);
    const listed = distinct([logged, configured]);
    return preferred !== null && includes(listed, preferred) ? distinct([preferred, ...listed]) : listed;
  }

  private learned(replica: number): Address | null {
    const { finding } = this.entry(replica);
    return finding?.hasMoved === true ? this.unlisted(replica, finding.announced) : null;
  }

  /** Parses an announced address. Null if it is listed anyway, or is not for this node to dial. */
  private unlisted(replica: number, announced: string): Address | null {
    const parsed = parseAddress(announced);
    const { finding } = this.entry(replica);
    // Ignore an address that the peer already announced while it was reachable at a listed one. It has not moved but is
    // behind a proxy or NAT, which must not be bypassed.
    if (!parsed.ok || (finding?.hasMoved === false && finding.announced === announced)) return null;
    const { host, port } = parsed.value;
    const listed = this.listed(replica);
    const taken = distinct([...listed, this.entry(this.options.replica).configured]);
    if (isWildcard(host) || port === 0 || includes(taken, parsed.value)) return null;
    // Ignore a loopback address from a remote peer, because it would lead to this machine.
    return isLoopback(host) && !listed.some((address) => isLoopback(address.host)) ? null : parsed.value;
  }

  private setFinding(entry: Entry, finding: Finding | null): void {
    if (JSON.stringify(finding) === JSON.stringify(entry.finding)) return;
    entry.finding = finding;
    this.file.save();
  }
}
