import {
  check,
  crash,
  directWorkload,
  disk,
  network,
  type ProtocolTypes,
  partition,
  type Scenario,
  scenario,
  swarm,
} from '@polder/core/simulation';
import { type Node, RpcError } from '../../src/maelstrom/index.ts';
import { nodes } from '../../src/runtime/nodes.ts';

/**
 * A ticket shop that sells each seat once. With `hasRace`, a seat can be sold again while its first sale is being
 * saved.
 */
export function createTicketShop(hasRace: boolean): (node: Node) => void {
  return (node) => {
    const owners = new Map(Object.entries(node.stored));
    node.on('book', async ({ key: seat, value: customer }) => {
      if (node.id !== 'n1') return node.rpc('n1', { type: 'book', key: seat, value: customer });
      if (owners.has(seat)) throw new RpcError(22, `${seat} is taken`);
      if (!hasRace) owners.set(seat, customer);
      await node.save(seat, customer);
      owners.set(seat, customer);
      return { value: customer };
    });
  };
}

const soldOnceCheck = check('Once', (history) => {
  const soldSeats = history.filter(({ type }) => type === 'ok').map(({ key }) => key);
  const duplicateSeat = soldSeats.find((key, i) => soldSeats.indexOf(key) !== i);
  return duplicateSeat === undefined
    ? { result: 'valid', sentence: '' }
    : { result: 'invalid', sentence: `${duplicateSeat} was sold twice` };
});

/** Returns a scenario in which clients book seats at this ticket shop, under random faults. */
export function createBookingScenario(program: (node: Node) => void): Scenario<ProtocolTypes> {
  const booking = directWorkload('seats', 'none', ({ fresh }) => {
    const customer = fresh();
    return { f: 'book', key: `seat ${customer >> 2}`, value: customer };
  });
  return scenario({ replicas: nodes({ name: 'seats', members: 3, program }) })
    .workload(booking)
    .faults(swarm(partition(), network.any(), crash(), disk.slow()))
    .check(soldOnceCheck) as unknown as Scenario<ProtocolTypes>;
}
