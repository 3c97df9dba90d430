import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { temporaryDirectory } from '@polder/test-support/directories';
import { loopbackMembers } from '@polder/test-support/ports';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { MemberAddresses } from '../../base/member-addresses.ts';
import { type Member, type MemberOptions, startMember } from '../../embed/member/member.ts';
import { encodeMemberContext } from '../../transport/member-context.ts';
import { LocalNetwork } from '../local-network.ts';
import { ClusterMembers } from './cluster-members.ts';

let directory = '';
let runningMembers: Member[] = [];

beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(async () => {
  await stop();
});

async function start(members: readonly MemberAddresses[], options: (name: string) => MemberOptions): Promise<void> {
  runningMembers = await Promise.all(members.map(({ name }) => startMember({ ...options(name), name, members })));
}

async function stop(): Promise<void> {
  await Promise.all(runningMembers.splice(0).map((member) => member.close()));
}

/** Returns the client ports that each member reports in `membership.list()`. */
const getReportedPorts = () =>
  runningMembers.map(({ membership }) => membership.list().map(({ clientPort }) => clientPort));
const getClientPort = ({ clientUrl }: Member): number => Number(new URL(clientUrl ?? '').port);

it('after all members move to new addresses, each lists the new client addresses', async () => {
  const options = (name: string): MemberOptions => ({ dataDirectory: join(directory, name) });
  await start(await loopbackMembers(3), options);
  await runningMembers[0]?.put('a', '1');
  await stop();
  const movedMembers = await loopbackMembers(3);
  await start(movedMembers, options);
  const ports = movedMembers.map(({ clientPort }) => clientPort);
  await expect.poll(getReportedPorts, { timeout: 60_000 }).toEqual([ports, ports, ports]);
});

it('members with an ephemeral client port list the assigned port', async () => {
  await start([{ name: 'alone', id: 1, clientPort: 0 }], () => ({}));
  expect(getReportedPorts()).toEqual([runningMembers.map(getClientPort)]);
  await stop();
  const members = [1, 2, 3].map((id) => ({ name: `m${id}`, id, clientPort: 0 }));
  const network = new LocalNetwork();
  await start(members, () => ({ network }));
  const ports = runningMembers.map(getClientPort);
  await expect.poll(getReportedPorts, { timeout: 60_000 }).toEqual([ports, ports, ports]);
});

it('with a fixed membership, client addresses come from the options', () => {
  const listedMembers = [1, 2].map((id) => {
    return { id, name: `m${id}`, peerHost: 'h', peerPort: id, clientHost: 'new', clientPort: id };
  });
  const staleMembers = listedMembers.map((member) => ({ ...member, clientHost: 'old' }));
  const members = staleMembers.map(({ id, ...context }) => {
    const rest = { directory: id, votes: true, voted: false, leaves: false };
    return { id, context: encodeMemberContext(context), ...rest };
  });
  const listClientHosts = (isFixed: boolean): string[] => {
    const schemes = { clients: 'http', peers: 'http' } as const;
    const clusterMembers = new ClusterMembers({
      cluster: 'c',
      member: 1,
      schemes,
      listedMembers,
      isFixed,
      onPeers: () => undefined,
    });
    clusterMembers.observe({ members, joint: false, nextMember: 3 });
    return clusterMembers.members.map(({ clientHost }) => clientHost);
  };
  expect([listClientHosts(true), listClientHosts(false)]).toEqual([
    ['new', 'new'],
    ['new', 'old'],
  ]);
});

it('a joining member shell-quotes its name in the "member add" command that it suggests', () => {
  const listedMembers = ['old', "new'; echo $(id)"].map((name, index) => {
    return { id: index + 1, name, peerHost: 'h', peerPort: index + 1, clientHost: 'c', clientPort: index + 1 };
  });
  const schemes = { clients: 'http', peers: 'http' } as const;
  const members = new ClusterMembers({
    cluster: 'c',
    joins: false,
    schemes,
    member: 2,
    listedMembers,
    isFixed: false,
    onPeers: () => {},
  });
  const printedCommand = / Run: polder (.*) \(/.exec(members.buildJoinInstructions(1, 2))?.[1];
  const words = execFileSync('sh', ['-c', `printf '%s\\n' ${printedCommand}`], { encoding: 'utf8' })
    .trim()
    .split('\n');
  expect(words).toEqual(['member', 'add', "new'; echo $(id)", '--endpoints', 'c:1', '--peer-url', 'http://h:2']);
});

it('a joining member can still be added after it has seen an entry that adds it, because that entry may be undone', () => {
  const self = { id: 4, name: 'd', peerHost: 'h', peerPort: 1, clientHost: 'c', clientPort: 1 };
  const schemes = { clients: 'http', peers: 'http' } as const;
  const options = { cluster: 'c', joins: true, schemes, member: 4, listedMembers: [self], onPeers: () => {} };
  const members = new ClusterMembers(options);
  const entry = { id: 4, context: encodeMemberContext(self), directory: 9, votes: false, voted: false, leaves: false };
  members.observe({ members: [entry], joint: false, nextMember: 5 });
  expect([members.isWaitingToJoin, members.handshake.joins]).toEqual([false, true]);
});
