/** Compares the simulation speed of one protocol written in two styles: with async/await, and as a state machine. */
import {
  check,
  crash,
  directWorkload,
  disk,
  type Json,
  network,
  type Participant,
  type ProtocolTypes,
  participants,
  partition,
  type Scenario,
  type ScenarioOptions,
  type Self,
  scenario,
  swarm,
} from '@polder/core/simulation';
import { nodes, run } from '@polder/testing';
import type { Node } from '@polder/testing/maelstrom';

const ROUNDS = 20;
const SEEDS_PER_ROUND = 25;

/** `want` requests a ticket from member 1, and `have` is the response. `id` identifies the client's operation. */
type Message =
  | { readonly type: 'want'; readonly id: number }
  | { readonly type: 'have'; readonly id: number; readonly ticket: number };

interface State {
  /** The last ticket number issued. */
  last: number;
  /** Tickets whose disk write is pending, oldest first. `from` is the requesting member, or 0 for a local client. */
  pendingTickets: { readonly ticket: number; readonly from: number; readonly id: number }[];
}

/** Member 1 gives out numbered tickets, and the others forward requests to it. */
class Dispenser implements Participant<Message> {
  state: State = { last: 0, pendingTickets: [] };
  readonly #self: Self<Message>;

  constructor(self: Self<Message>) {
    this.#self = self;
  }

  onStart(stored: Readonly<Record<string, Json>>): void {
    this.state.last = Number(stored['last'] ?? 0);
  }

  onOperation(id: number): void {
    if (this.#self.member === 1) this.#issueTicket(0, id);
    else this.#self.send(1, { type: 'want', id });
  }

  onMessage(from: number, message: Message): void {
    if (message.type === 'want') this.#issueTicket(from, message.id);
    else this.#self.ok(message.id, message.ticket);
  }

  onStored(): void {
    const storedTicket = this.state.pendingTickets.shift();
    if (storedTicket === undefined) return;
    if (storedTicket.from === 0) this.#self.ok(storedTicket.id, storedTicket.ticket);
    else this.#self.send(storedTicket.from, { type: 'have', id: storedTicket.id, ticket: storedTicket.ticket });
  }

  #issueTicket(from: number, id: number): void {
    this.state.last++;
    this.#self.store('last', this.state.last);
    this.state.pendingTickets.push({ ticket: this.state.last, from, id });
  }
}

/** The same protocol as `Dispenser`, written with async/await. */
function asyncDispenser(node: Node): void {
  let lastTicket = Number(node.stored['last'] ?? 0);
  node.on('take', async () => {
    if (node.id !== 'n1') return { value: (await node.rpc('n1', { type: 'take' }))['value'] };
    const ticket = ++lastTicket;
    await node.save('last', ticket);
    return { value: ticket };
  });
}

export interface AsyncMembersReport {
  readonly machineEventsPerSecond: number;
  readonly asyncEventsPerSecond: number;
}

export async function benchAsyncMembers(): Promise<AsyncMembersReport> {
  const stateMachineScenario = createScenario(
    participants<Message, State>({
      name: 'tickets',
      members: 3,
      messages: ['want', 'have'],
      create: (self) => new Dispenser(self),
    }),
  );
  const asyncScenario = createScenario(nodes({ name: 'tickets', members: 3, program: asyncDispenser }));
  const totals = { machine: { events: 0, us: 0 }, async: { events: 0, us: 0 } };
  // Alternate between the two styles, so that background load slows both equally. The first round is a warm-up.
  for (let round = 0; round <= ROUNDS; round++) {
    for (const [name, subject] of [['machine', stateMachineScenario] as const, ['async', asyncScenario] as const]) {
      const cpuAtStart = process.cpuUsage();
      const { events, violations } = await run(subject, { seeds: SEEDS_PER_ROUND, from: 1 + round * SEEDS_PER_ROUND });
      if (violations.length > 0) throw new Error(`seed ${violations[0]?.seed}: ${violations[0]?.sentence}`);
      const { user, system } = process.cpuUsage(cpuAtStart);
      if (round === 0) continue;
      totals[name].events += events;
      totals[name].us += user + system;
    }
  }
  const perSecond = ({ events, us }: { events: number; us: number }): number => events / (us / 1e6);
  return { machineEventsPerSecond: perSecond(totals.machine), asyncEventsPerSecond: perSecond(totals.async) };
}

const uniqueTicketsCheck = check('Unique', (history) => {
  const tickets = history.flatMap(({ type, value }) => (type === 'ok' ? [value] : []));
  const isUnique = new Set(tickets).size === tickets.length;
  return isUnique ? { result: 'valid', sentence: '' } : { result: 'invalid', sentence: 'a ticket was issued twice' };
});

function createScenario<Types extends ProtocolTypes>(
  replicas: ScenarioOptions<Types>['replicas'],
): Scenario<ProtocolTypes> {
  const takeWorkload = directWorkload('tickets', 'none', () => ({ f: 'take', key: '', value: null }));
  return (scenario({ replicas }) as unknown as Scenario<ProtocolTypes>)
    .workload(takeWorkload)
    .faults(swarm(partition(), network.any(), crash(), disk.slow()))
    .check(uniqueTicketsCheck);
}

export function formatAsyncMembers({ machineEventsPerSecond, asyncEventsPerSecond }: AsyncMembersReport): string {
  const percent = Math.round((100 * asyncEventsPerSecond) / machineEventsPerSecond);
  const speeds = `${Math.round(asyncEventsPerSecond)} and ${Math.round(machineEventsPerSecond)} events per second of CPU time`;
  return `asynchronous members run at ${percent} % of the speed of the equivalent state machine: ${speeds}`;
}
