/** A machine with a member, with the clients, or with both. All have default settings. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, inProcess } from '@polder/client';
import { startMember } from '../../src/embed/member/member.ts';
import { MethodMetrics } from '../../src/metrics/grpc-metrics.ts';
import { realFileSystem } from '../../src/storage/disk/file-system.ts';
import { Peer } from '../../src/transport/peer.ts';
import { oracle as meter } from '../hunt/current-oracle.ts';
import { CLIENT_PORT, PEER_PORT } from '../hunt/hosts.ts';
import { wrapMethod } from '../hunt/wrap-method.ts';
import { runLoad } from './load.ts';
import { PROXY_PORT, startProxy } from './proxy.ts';
import { WORKLOADS } from './workloads.ts';

/** The members use this time to agree on their rules, and to start their registers. */
const SETTLING_MS = 5_000;

const machine = Number(process.env.MEMBER);
const { memberCount, contact, clientMachine, hasProxy, work } = meter.config;

function countCalls(target, method, count) {
  wrapMethod(target, method, (call) => {
    meter.counts[count]++;
    return call();
  });
}

async function open(path, mode) {
  const file = await realFileSystem.open(path, mode);
  for (const method of ['sync', 'datasync']) countCalls(file, method, 'syncs');
  return file;
}

async function runMember() {
  countCalls(MethodMetrics.prototype, 'onReceived', 'requests');
  countCalls(Peer.prototype, 'transmit', 'messages');
  const members = [1, 2, 3].slice(0, memberCount).map((id) => {
    const host = `member-${id}`;
    return { id, name: `m${id}`, peerHost: host, clientHost: host, peerPort: PEER_PORT, clientPort: CLIENT_PORT };
  });
  const logTo = { write: (line) => meter.log(machine, line) };
  const options = { name: `m${machine}`, members, dataDirectory: '/data', storage: 'memory', logTo };
  const member = await startMember(options, { fileSystem: { ...realFileSystem, open } });
  if (hasProxy) startProxy(`http://member-${machine}:${CLIENT_PORT}`);
  for (; !meter.isPlaced; await sleep(200)) {
    if (member.status().role !== 'leader') continue;
    if (machine === 1) meter.onPlaced();
    else await member.transferLeadership('m1');
  }
  return member;
}

async function runClients(member) {
  while (!meter.isPlaced) await sleep(100);
  await sleep(SETTLING_MS);
  const connectTo = (id) => connect([`member-${id}:${hasProxy ? PROXY_PORT : CLIENT_PORT}`]);
  if (typeof work === 'string') return meter.getCosts(await WORKLOADS[work](() => connectTo(contact)));
  return runLoad(
    work.isEmbedded ? [inProcess(member)] : await Promise.all((work.contacts ?? [contact]).map(connectTo)),
    work,
  );
}

const member = machine <= memberCount ? await runMember() : null;
if (machine === clientMachine) meter.figures = await runClients(member);
