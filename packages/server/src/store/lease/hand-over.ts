import { ByteReader, encodeToBytes, PolderError, protocolOf } from '@polder/core/internal';
import type { Lessor } from '@polder/core/kv/internal';
import { leaseTimesCodec } from '@polder/core/kv/internal';
import { CHANNELS } from '../../base/channels.ts';
import type { Host } from '../../host/host.ts';

/** Sends the leases' remaining times to all peers when this member stops leading, because any of them may follow it. */
export function connectHandOver(
  host: Pick<Host<never, never, never, never>, 'options' | 'links' | 'status'>,
  { handOver }: Lessor,
): void {
  // Under PBFT, one member's word proves nothing.
  if (protocolOf(host.options.consensus).signs) return;
  const network = host.links.openChannel(CHANNELS.leaseTimes, (_from, _directory, frame) => {
    try {
      handOver.receive(leaseTimesCodec.decode(new ByteReader(frame)));
    } catch (error) {
      if (!(error instanceof PolderError)) throw error;
    }
  });
  handOver.send = (times) => {
    const { role, term } = host.status();
    // The lessor also rests while the leader's state is repaired, and then renews in the same term again.
    if (role === 'leader' && term === times.term) return;
    const frame = encodeToBytes((writer) => leaseTimesCodec.encode(writer, times));
    for (const peer of host.links.reachable()) network.send(peer, frame);
  };
}
