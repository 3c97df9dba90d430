import { AlarmRequest, StatusRequest } from '@polder/client/internal/generated/etcdserverpb/rpc';
import { GrpcClient } from '@polder/client/internal/grpc/client';
import { hasEtcd, withEtcd } from '@polder/test-support/etcd-process';
import { freePort } from '@polder/test-support/ports';
import { expect, test } from 'vitest';
import { Client, enableAuth } from '../../../test/client.ts';
import { recordOperationsTranscript } from '../../../test/operations-transcript.ts';
import { startMember } from '../../embed/member/member.ts';

/** The responses of etcd 3.4.23. */
const ETCD_RESPONSES = `
a lease without a TTL: done
a lease with a negative TTL: done
a lease with the maximum TTL: done
a lease with too large a TTL: 11 etcdserver: too large lease TTL
a lease with a negative id: done
a lease: done
the same lease again: 9 etcdserver: lease already exists
revoke an unknown lease: 5 etcdserver: requested lease not found
TTL of an unknown lease: -1
renew an unknown lease: 0
put with an unknown lease: 5 etcdserver: requested lease not found
revoke lease 0: 5 etcdserver: requested lease not found
TTL of lease 0: -1
renew lease 0: 0
put with lease 0: done
put: done
put: done
put: done
put: done
hash at 1: at 6, compacted -1
compact: done
compact again: 11 etcdserver: mvcc: required revision has been compacted
compact to a future revision: 11 etcdserver: mvcc: required revision is a future revision
hash at -1: at 6, compacted 4
hash at 0: at 6, compacted 4
hash at 3: 11 etcdserver: mvcc: required revision has been compacted
hash at 4: 11 etcdserver: mvcc: required revision has been compacted
hash at 5: at 6, compacted 4
hash at 99: 11 etcdserver: mvcc: required revision is a future revision
alarms: 0 alarms
disarm an alarm that nobody raised: 0 alarms
raise an alarm: 1 alarms
put during a NOSPACE alarm: 8 etcdserver: mvcc: database space exceeded
grant a lease during a NOSPACE alarm: 8 etcdserver: mvcc: database space exceeded
disarm the alarm: 1 alarms
members: done
make the leader the leader: done
make an unknown member the leader: 9 etcdserver: bad leader transferee
make nobody the leader: 9 etcdserver: bad leader transferee
add a member with no URL: 3 etcdserver: given member URLs are invalid
add a member with a word as URL: 3 etcdserver: given member URLs are invalid
add a member with a URL without a port: 3 etcdserver: given member URLs are invalid
add a member with a URL with a path: 3 etcdserver: given member URLs are invalid
add a member with another scheme: 3 etcdserver: given member URLs are invalid
add a member with the URL of another member: 9 etcdserver: Peer URLs already exists
move an unknown member: 5 etcdserver: member not found
promote a voter: 9 etcdserver: can only promote a learner member
promote an unknown member: 5 etcdserver: member not found
remove an unknown member: 5 etcdserver: member not found
remove the only member: 2 etcdserver: re-configuration failed due to not enough started members
add a learner: done
promote a learner that has not started: 9 etcdserver: can only promote a learner member which is in sync with leader
make a learner the leader: 9 etcdserver: bad leader transferee
remove the only voter: 2 etcdserver: re-configuration failed due to not enough started members
remove the learner: done
remove the learner again: 5 etcdserver: member not found
promote a removed member: 5 etcdserver: member not found
`;

/** The responses that differ between etcd and Polder. */
const DIFFERENCES: readonly (readonly [etcd: string, polder: string])[] = [
  // Matches etcd 3.5 and later.
  ['hash at 4: 11 etcdserver: mvcc: required revision has been compacted', 'hash at 4: at 6, compacted 4'],
  // etcd responds with code 2 here, but its own error table assigns code 9 to this message.
  [': 2 etcdserver: re-configuration failed', ': 9 etcdserver: re-configuration failed'],
];

const joinLines = (responses: readonly string[]): string => `\n${responses.join('\n')}\n`;

test('lease, member and maintenance requests get the same responses as in etcd', async () => {
  const addresses = { peerHost: '127.0.0.1', peerPort: await freePort(), clientHost: '127.0.0.1', clientPort: 0 };
  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, ...addresses }] });
  try {
    const { hostname, port } = new URL(member.clientUrl ?? '');
    const expected = DIFFERENCES.reduce(
      (responses, [etcd, polder]) => responses.replaceAll(etcd, polder),
      ETCD_RESPONSES,
    );
    expect(joinLines(await recordOperationsTranscript(hostname, Number(port)))).toBe(expected);
  } finally {
    await member.close();
  }
});

test.skipIf(!(await hasEtcd()))('etcd itself gives the recorded responses', async () => {
  const record = () =>
    withEtcd((address) => {
      const { hostname, port } = new URL(`http://${address}`);
      return recordOperationsTranscript(hostname, Number(port));
    });
  let responses = await record();
  // etcd can answer a configuration change before its Raft node counts the change as applied. It then drops the next
  // change, which ends with code 4 (DEADLINE_EXCEEDED). In that case, start over with a new etcd.
  for (let retries = 0; retries < 3 && responses.some((line) => line.includes(': 4 ')); retries++)
    responses = await record();
  expect(joinLines(responses)).toBe(ETCD_RESPONSES);
});

test('with authentication on, status and alarms need a login, but health probes do not', async () => {
  const member = await startMember({ name: 'm1', members: [{ name: 'm1', id: 1, clientPort: 0 }] });
  const anonymous = await Client.connect(member);
  try {
    await enableAuth(anonymous);
    const ann = await anonymous.loginAs('ann');
    for (const [path, codec] of [
      ['Maintenance/Status', StatusRequest],
      ['Maintenance/Alarm', AlarmRequest],
    ] as const) {
      const rejection = { code: 3, message: 'etcdserver: user name is empty' };
      await expect(anonymous.call<object>(path, codec), path).rejects.toMatchObject(rejection);
      expect((await ann.call<object>(path, codec)).length, path).toBeGreaterThan(0);
    }
    const responses = ['/health', '/livez', '/readyz', '/metrics', '/version', '/polder/status'].map((path) =>
      anonymous.requestHttp(path),
    );
    expect((await Promise.all(responses)).map(([status]) => status)).toEqual(responses.map(() => 200));
    const { hostname, port } = new URL(member.clientUrl ?? '');
    const prober = await GrpcClient.connect(hostname, Number(port), 30_000);
    const healthResponse = await prober.call('/grpc.health.v1.Health/Check', new Uint8Array(0), { timeoutMs: 30_000 });
    expect([...healthResponse]).toEqual([8, 1]);
    await prober.close();
  } finally {
    await anonymous.close();
    await member.close();
  }
});
