/** Creates the peer transport from a member's options. */
import { PLAIN_TCP, tlsSockets } from '../transport/peer-sockets.ts';
import { PeerTransport, type PeerTransportOptions } from '../transport/peer-transport.ts';
import type { ClusterMembers } from './membership/cluster-members.ts';
import { peerHost, type ResolvedOptions, resolveBindAddress, withDefaultAddresses } from './options.ts';

/** Creates the transport. Throws `InvalidOptions`. */
export function newTransport(
  { cluster, self, certificates, listenPeerUrls, logger }: ResolvedOptions,
  clusterMembers: ClusterMembers,
  transportOptions: Pick<PeerTransportOptions, 'directory' | 'admission' | 'onFrame' | 'onLinkChange'>,
): PeerTransport {
  return new PeerTransport({
    ...transportOptions,
    sockets: certificates.peers === null ? PLAIN_TCP : tlsSockets(certificates.peers),
    cluster,
    member: self.id,
    host: peerHost(self),
    port: self.peerPort ?? 0,
    listenOn: resolveBindAddress('listenPeerUrls', listenPeerUrls, certificates.peers),
    about: withDefaultAddresses(self),
    joins: () => clusterMembers.isWaitingToJoin,
    peers: clusterMembers.peers(),
    directoryOf: (id) => clusterMembers.byId(id)?.directory ?? 0,
    logger,
  });
}
