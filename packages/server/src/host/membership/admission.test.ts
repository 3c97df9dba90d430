import { RulesVersion, utf8 } from '@polder/core/internal';
import { beforeEach, describe, expect, it } from 'vitest';
import { CHANNELS } from '../../base/channels.ts';
import { SYSTEM_CLOCK } from '../../base/clock.ts';
import type { StateKind } from '../../storage/disk/state-kind.ts';
import { ANY_MEMBER, type Hello } from '../../transport/handshake.ts';
import { Admission } from './admission.ts';

const FRAME = utf8('anything');
const PEER_CONTEXT = { name: 'm2', peerHost: '', peerPort: 0, clientHost: '', clientPort: 0 };

let nowMs = 0;
let bytesRead = 0;
let rules: RulesVersion;
let sentFrames: { to: number; channel: number | undefined }[];
let reachableIds: number[];
let disconnectedPeers: number[];
let connectedPeers: number[];
let ownClusterId: number;
let probedGreeting: Uint8Array;
let warnings: string[];
let admission: Admission;
let transport: ReturnType<Admission['wrapTransport']>;

const hello = (): Hello => ({
  cluster: 'c',
  member: 2,
  directory: 200,
  to: 1,
  about: PEER_CONTEXT,
  joins: false,
});
const createGreeting = (state: StateKind, supportedVersion: number, clusterId = 0): Uint8Array =>
  new Admission({
    clock: SYSTEM_CLOCK,
    state,
    rules: () => new RulesVersion(supportedVersion),
    getClusterId: () => clusterId,
    logger: silentLogger,
  }).encodeGreeting();
const silentLogger = { debug: () => {}, info: () => {}, warn: () => {} };
const channelsTo = (peer: number) => sentFrames.filter(({ to }) => to === peer).map(({ channel }) => channel);

/** Receives a frame from member 2 and sends one to it. Returns whether each got through. */
function exchangeFrames(): boolean[] {
  sentFrames = [];
  const isReceived = admission.filterFrame(2, CHANNELS.replica, FRAME);
  transport.send(2, FRAME, CHANNELS.replica);
  return [isReceived, channelsTo(2).includes(CHANNELS.replica)];
}

beforeEach(() => {
  nowMs = 1_000;
  rules = new RulesVersion(1);
  sentFrames = [];
  disconnectedPeers = [];
  connectedPeers = [];
  ownClusterId = 0;
  reachableIds = [2];
  warnings = [];
  const logger = { ...silentLogger, warn: (_: object, message: string) => warnings.push(message) };
  createAdmission({
    state: 'store',
    rules: () => rules,
    getClusterId: () => ownClusterId,
    logger,
    clock: { ...SYSTEM_CLOCK, nowMs: () => nowMs },
  });
});

function createAdmission(options: ConstructorParameters<typeof Admission>[0]): void {
  admission = new Admission(options);
  transport = admission.wrapTransport({
    listen: async () => {},
    send: (to, _, channel) => sentFrames.push({ to, channel }),
    reachable: () => reachableIds,
    setPeers: () => {},
    close: async () => {},
    probe: async () => ({ ...hello(), to: ANY_MEMBER, greeting: probedGreeting }),
    disconnect: (peer) => disconnectedPeers.push(peer),
    bytesReadFromLive: (peer) => (connectedPeers.includes(peer) ? bytesRead : null),
  });
}

describe('the admission of a peer', () => {
  it('drops frames in both directions until the peer has sent its greeting', () => {
    expect(admission.checkHandshake(hello(), null)).toBeNull();
    expect([exchangeFrames(), admission.supportOf(2)]).toEqual([[false, false], null]);
    expect(channelsTo(2)).toEqual([CHANNELS.greetings]);
    expect(admission.filterFrame(2, CHANNELS.greetings, createGreeting('store', 1))).toBe(false);
    expect([exchangeFrames(), admission.supportOf(2)]).toEqual([[true, true], 1]);
  });

  it('admits a peer with older rules until the cluster upgrades', () => {
    admission.checkHandshake(hello(), createGreeting('store', 0));
    expect([exchangeFrames(), admission.supportOf(2)]).toEqual([[true, true], 0]);
    rules.adopt(1);
    expect(exchangeFrames()).toEqual([false, false]);
    expect(disconnectedPeers).toEqual([2]);
    expect(warnings).toEqual([expect.stringContaining('Start it with the version of Polder that the others run')]);
    expect(admission.checkHandshake(hello(), null)).toMatchObject({ code: 'VersionMismatch' });
    // The peer may have been upgraded meanwhile, so a new greeting is accepted.
    expect(admission.checkHandshake(hello(), createGreeting('store', 1))).toBeNull();
    expect(exchangeFrames()).toEqual([true, true]);
  });

  it('probes the leader that is adding this member, even though that leader is not a known peer yet', () => {
    reachableIds = [];
    admission.checkHandshake(hello(), null);
    expect(exchangeFrames()).toEqual([false, false]);
    nowMs += 1_000;
    expect([admission.filterFrame(2, CHANNELS.replica, FRAME), channelsTo(2).includes(CHANNELS.greetings)]).toEqual([
      false,
      true,
    ]);
  });

  it('rejects a peer that never sends a greeting, and checks it again later', () => {
    admission.checkHandshake(hello(), null);
    for (let round = 0; round < 45; round++, nowMs += 250) expect(exchangeFrames()).toEqual([false, false]);
    expect(warnings[0]).toContain('too old to work beside this one');
    expect(admission.checkHandshake(hello(), null)).toMatchObject({ code: 'VersionMismatch' });
    nowMs += 10_000;
    expect(admission.checkHandshake(hello(), null)).toBeNull();
  });

  it('rejects the handshake of a member that replicates a different kind of state', () => {
    const machineGreeting = createGreeting('machine', 0);
    expect(admission.checkHandshake(hello(), machineGreeting)).toMatchObject({ code: 'WrongCluster' });
    expect(exchangeFrames()).toEqual([false, false]);
    expect(admission.checkHandshake(hello(), null)?.message).toContain('replicates a state machine (startReplicated)');
  });

  it('rejects a joining member whose version is too old, or that answers without a greeting', async () => {
    const probe = () => transport.probe({ host: 'm2', port: 1 }, 1);
    probedGreeting = createGreeting('store', 0);
    await expect(probe()).resolves.toMatchObject({ member: 2 });
    rules.adopt(1);
    await expect(probe()).rejects.toMatchObject({ code: 'VersionMismatch' });
    probedGreeting = new Uint8Array(0);
    await expect(probe()).rejects.toMatchObject({ code: 'VersionMismatch' });
  });

  it('rejects a peer from another cluster with the same name, even if detected after the handshake', () => {
    ownClusterId = 7;
    expect(admission.checkHandshake(hello(), createGreeting('store', 1, 8))).toMatchObject({ code: 'WrongCluster' });
    expect(admission.checkHandshake(hello(), createGreeting('store', 1, 7))).toBeNull();
    ownClusterId = 0;
    expect(admission.checkHandshake(hello(), createGreeting('store', 1, 8))).toBeNull();
    expect(exchangeFrames()).toEqual([true, true]);
    ownClusterId = 7;
    expect(exchangeFrames()).toEqual([false, false]);
    expect(channelsTo(2)).toContain(CHANNELS.greetings);
    expect(warnings).toEqual([expect.stringContaining('There are two clusters with this name')]);
  });

  it('rejects a second process with the same id as long as the first one runs', () => {
    const [first, second] = [createGreeting('store', 1), createGreeting('store', 1)];
    expect(admission.checkHandshake(hello(), first)).toBeNull();
    connectedPeers = [2];
    expect(admission.checkHandshake(hello(), first)).toBeNull();
    // The first process may have lost power, until it is heard again.
    for (const _attempt of [1, 2])
      expect(admission.checkHandshake(hello(), second)?.message).toContain('has not timed out yet');
    bytesRead++;
    expect(admission.checkHandshake(hello(), second)?.message).toContain('runs on a copy of the other');
    expect(exchangeFrames()).toEqual([true, true]);
    connectedPeers = [];
    expect(admission.checkHandshake(hello(), second)).toBeNull();
  });

  it('a new PBFT member is silent while a listed peer is in another cluster or has sent no greeting', () => {
    const members = [1, 2, 3].map((id) => ({ id }));
    const logger = { ...silentLogger, warn: (_: object, message: string) => warnings.push(message) };
    const commonOptions = {
      members,
      self: { id: 1 },
      logger,
      clock: { ...SYSTEM_CLOCK, nowMs: () => nowMs },
    };
    createAdmission({
      ...commonOptions,
      state: 'store',
      rules: () => rules,
      getClusterId: () => ownClusterId,
      consensus: 'pbft',
    });
    admission.checkHandshake(hello(), createGreeting('store', 1));
    expect(exchangeFrames()).toEqual([false, false]);
    nowMs += 3_600_000;
    expect(exchangeFrames()).toEqual([false, false]);
    admission.checkHandshake({ ...hello(), member: 3 }, createGreeting('store', 1));
    expect(exchangeFrames()).toEqual([true, true]);
    admission.checkHandshake({ ...hello(), member: 3 }, createGreeting('store', 1, 7));
    expect(exchangeFrames()).toEqual([false, false]);
    expect(warnings).toEqual([expect.stringContaining('Member 3 belongs to a cluster')]);
    ownClusterId = 9;
    expect(exchangeFrames()).toEqual([true, true]);
  });
});

it('rejects a greeting that lacks any field but the newest, and accepts the next', () => {
  const greeting = createGreeting('store', 1);
  for (let length = 0; length < greeting.length - 1; length++)
    expect(admission.checkHandshake(hello(), greeting.subarray(0, length))).toMatchObject({ code: 'VersionMismatch' });
  admission.checkHandshake(hello(), null);
  admission.filterFrame(2, CHANNELS.greetings, greeting.subarray(0, -2));
  expect([exchangeFrames(), disconnectedPeers]).toEqual([[false, false], [2]]);
  admission.filterFrame(2, CHANNELS.greetings, greeting.subarray(0, -1));
  expect([exchangeFrames(), admission.supportOf(2)]).toEqual([[true, true], 1]);
});
