/** The id of the cluster that this command is meant for. It is global, like the credentials. */
import { hashTo64Bits } from '@polder/client/internal/grpc/etcd-ids';
import { type ClusterFile, clientUrl } from './cluster-file.ts';

let expectedFile: ClusterFile | null = null;

/** Another cluster may have taken the ports of a directory's stopped members. Null stands for mere endpoints. */
export function expectCluster(file: ClusterFile | null): void {
  expectedFile = file;
}

/** Returns the id that the member at `url` must have, which it derives from its cluster's name. */
export function clusterIdFor(url: string): bigint | undefined {
  const file = expectedFile;
  if (file?.members.some((member) => clientUrl(file, member) === url) !== true) return undefined;
  return hashTo64Bits(file.cluster);
}
