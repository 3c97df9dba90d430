/** Lets the oracle's `GuaranteeChecker` see the members of this process. The probes change no behaviour. */
import { Driver, PROTOCOLS } from '@polder/core/internal';
import { decodeKvRequest, HandOver, Lessor } from '@polder/core/kv/internal';
import { PAXOS, RAFT } from '@polder/core/protocols/internal';
import { Host } from '../../src/host/host.ts';
import { Requests } from '../../src/host/requests.ts';
import { LeaseKeeper } from '../../src/store/lease/lease-keeper.ts';
import { oracle } from './current-oracle.ts';
import { wrapMethod } from './wrap-method.ts';

/**
 * The latest member of this process: its data directory, its id, its driver, and its host once it has started.
 * `onExpiry` is called when it decides to revoke a lease.
 */
export const probed = {};

/** `machine` is this process's number in the simulation. */
export function installProbes(machine) {
  wrapMethod(Host, 'start', async (start, { dataDirectory, cluster }) => {
    Object.assign(probed, { dataDirectory, guarantees: oracle.guaranteesOf(cluster) });
    probed.host = await start();
    return probed.host;
  });
  probeReplicas(PROTOCOLS.raft, RAFT, machine);
  probeReplicas(PROTOCOLS.paxos, PAXOS, machine);
  probeReads();
  probeRenewals();
}

function probeReplicas(protocol, { codec, newReplica }, machine) {
  protocol.newDriver = (common, options) => {
    const location = { disk: oracle.simulation.member(machine).world.files, prefix: `${probed.dataDirectory}/` };
    const createReplica = (outbox) =>
      probed.guarantees.observe(common.member, location, outbox, (checked) => newReplica(options, checked));
    probed.id = common.member;
    probed.driver = new Driver({ ...common, codec, createReplica });
    return probed.driver;
  };
}

function probeReads() {
  wrapMethod(Requests.prototype, 'readLinearizably', async (read) => {
    const { guarantees, id } = probed;
    const began = guarantees.position;
    const outcome = await read();
    guarantees.checkRead(id, began, outcome.index);
    return outcome;
  });
}

function probeRenewals() {
  /** Only a later term may give up a revocation. */
  const expiryTerms = new Map();
  let handedOver = [];
  wrapMethod(HandOver.prototype, 'take', (take) => {
    const times = take();
    handedOver = times?.leases ?? [];
    return times;
  });
  wrapMethod(Lessor.prototype, 'onTurn', function (onTurn, nowUs, { term }) {
    const revocations = onTurn();
    for (const { lease } of handedOver) {
      polder.reached('a lease is handed over');
      oracle.onLeaseHandedOver(lease, term, this.remainingUs(nowUs, lease.id));
    }
    for (const { id } of revocations.map((command) => decodeKvRequest(command))) {
      expiryTerms.set(id, term);
      queueMicrotask(() => probed.onExpiry?.(id));
    }
    return revocations;
  });
  wrapMethod(Lessor.prototype, 'renew', (renew, _, lease) => {
    const isRenewed = renew();
    if (isRenewed && !oracle.isRestoring && expiryTerms.get(lease) === probed.driver.status().term)
      oracle.fail('Lease Renewal', `lease ${lease} was renewed after its revocation had been proposed`);
    if (isRenewed)
      oracle.renewals.push({ lease, member: probed.id, status: probed.driver.status(), atUs: oracle.nowUs });
    return isRenewed;
  });
  wrapMethod(LeaseKeeper.prototype, 'keepAlive', async (keepAlive, id) => {
    const { guarantees } = probed;
    const arrived = guarantees.position;
    const earlierCount = oracle.renewals.length;
    const seconds = await keepAlive();
    if (seconds === 0) return seconds;
    const renewals = oracle.renewals.slice(earlierCount).filter(({ lease }) => lease === id);
    const [newest] = renewals.toSorted((a, b) => b.status.term - a.status.term);
    if (newest === undefined) oracle.fail('Lease Renewal', `no member renewed lease ${id} after its request arrived`);
    else guarantees.checkRenewal(newest.member, arrived, newest.status);
    return seconds;
  });
}
