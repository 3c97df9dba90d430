import { StatusResponse } from '../generated/polder/registers/v1/registers.ts';
import type { RegisterMemberStatus } from '../store/register-types.ts';
import type { RegisterCall } from './call.ts';

export async function fetchStatus(call: RegisterCall): Promise<RegisterMemberStatus> {
  const plan = { method: 'Status', type: 'read', attemptShare: 1, prefersMajority: false, mayDegrade: false } as const;
  const status = await call.send({
    ...plan,
    encode: () => new Uint8Array(0),
    decode: (message) => StatusResponse.decode(message),
  });
  return {
    address: call.address,
    state: status.state,
    records: Number(status.records),
    tombstones: Number(status.tombstones),
    liveBytes: Number(status.liveBytes),
    vector: Object.fromEntries(Object.entries(status.vector).map(([origin, count]) => [origin, Number(count)])),
    stalenessMs: status.stalenessMs === undefined ? null : Number(status.stalenessMs),
    peers: status.peers.map(({ name, id, away }) => ({ name, id: Number(id), away })),
    isInMinority: status.isInMinority,
    clock: status.clock as RegisterMemberStatus['clock'],
  };
}
