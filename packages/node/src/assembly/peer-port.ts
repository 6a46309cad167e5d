import { watchdog } from '@kimberlite/app-runtime';
import type { RandomState } from '@kimberlite/base';
import { membersOf } from '@kimberlite/vsr';
import { formatAddress } from '../config/address.ts';
import { bulkArrivals } from '../peers/bulk-arrivals.ts';
import { CrashNotices } from '../peers/crash-notices.ts';
import { isCallLink, isStreamLink, noticeSenderOf } from '../peers/peer-forwarding.ts';
import { PeerNetwork } from '../peers/peer-network.ts';
import { SocketBudget } from '../network/socket-budget.ts';
import type { NodeAssembly } from './node-assembly.ts';

export function createPeerNetwork(node: NodeAssembly, random: RandomState, inMemory: boolean): PeerNetwork {
  const { replica, replicas, peerSecret, peerQueueBytes } = node.config;
  const notices = new CrashNotices({
    watchdog,
    crashes: node.refusals.peers,
    pausing: (peer, pauseMs) => node.peers.pauseAnnounced(peer, pauseMs),
    findTarget: (peer, attempt, done) => node.peers.forwarding.findNoticeTarget(peer, attempt, done),
  });
  return new PeerNetwork({
    replica,
    addresses: replicas,
    directory: inMemory ? null : node.directory.path,
    isMember: (other) => membersOf(node.host.group()).includes(other),
    hello: () =>
      node.identity.hello({
        ...node.urls(),
        peerAddress: formatAddress(node.settings.current.replicas[replica] ?? node.bound.peer),
      }),
    zones: {
      profile: () => node.zones.profile(),
      received: (from, profile) => node.zones.received(from, profile),
      disconnected: (peer) => node.zones.disconnected(peer),
    },
    wipedPeerCheck: {
      problem: (other, their) => {
        node.identity.noteFences();
        return node.wipedPeerCheck.problem(other, their);
      },
      snapshot: () => {
        node.identity.noteFences();
        return node.wipedPeerCheck.snapshot();
      },
      record: (other, their) => node.wipedPeerCheck.record(other, their),
    },
    secret: peerSecret,
    tls: node.security.tls,
    codec: node.codec,
    queueBytesMax: peerQueueBytes,
    budget: new SocketBudget('peer', node.descriptors.sockets.peer, node.logger),
    forwarded: (upgrade) => {
      const noticeSender = noticeSenderOf(upgrade.request);
      if (noticeSender !== null) notices.accept(noticeSender, upgrade.socket);
      else if (isCallLink(upgrade.request)) node.callLinks.accept(upgrade);
      else if (isStreamLink(upgrade.request)) node.clients.streamLinks.accept(upgrade);
      else node.clients.acceptForwarded(upgrade);
    },
    notices,
    random,
    receive: (from, frame) => {
      node.host.receivePeer(from, frame);
      node.timers.fireBackground();
    },
    pausing: (from, pauseMs) => node.pauses.received(from, pauseMs),
    arrivals: (from) => bulkArrivals(node.timers, () => node.host.peerSending(from)),
    mayFallSilent: (pauseMs) =>
      pauseMs === undefined ? node.pauses.announceProgress() : node.pauses.announce(pauseMs),
    connected: (peer) => node.host.peerConnected(peer),
    exited: (peer) => node.host.peerDown(peer),
    groupMismatch: (message) => {
      if (node.fatal === null) node.identity.refuseToFound(message);
    },
    logger: node.logger,
    metrics: node.metrics,
  });
}
