import { protocolOf } from '@polder/core/internal';
import { FileDisk } from '../../storage/disk/file-disk.ts';
import type { MemoryDisk } from '../../storage/memory-disk.ts';
import { getUrlScheme, type ResolvedOptions, withDefaultAddresses } from '../options.ts';
import { ClusterMembers, type ClusterMembersOptions } from './cluster-members.ts';

/**
 * Creates a member's view of its cluster. Once the member is assigned an id, the id is recorded in its data directory.
 */
export function createClusterMembers(
  { cluster, join = false, members, self, certificates, consensus }: ResolvedOptions,
  disk: FileDisk | MemoryDisk,
  onPeers: ClusterMembersOptions['onPeers'],
): ClusterMembers {
  return new ClusterMembers({
    cluster,
    joins: join,
    schemes: { clients: getUrlScheme(certificates.clients), peers: getUrlScheme(certificates.peers) },
    member: self.id,
    directory: disk.identity.directory,
    listedMembers: members.map(withDefaultAddresses),
    isFixed: protocolOf(consensus).signs,
    onPeers,
    onIdAssigned: (id) => disk instanceof FileDisk && disk.recordMemberId(id),
  });
}
