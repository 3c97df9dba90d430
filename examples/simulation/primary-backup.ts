/**
 * A deliberately naive register, replicated from a primary to a backup. The primary answers a write once the backup
 * has it. A backup that hears nothing for a while takes over. Try it:
 *
 *   npx polder hunt --scenario examples/simulation/primary-backup.ts --seeds 100
 *
 * Within a few seeds, the simulator shows that a silent member need not be dead: if a partition separates the two, both
 * serve clients.
 */
import {
  clock,
  crash,
  directWorkload,
  linearizable,
  milliseconds,
  type Participant,
  type ParticipantTypes,
  participants,
  partition,
  pause,
  type Scenario,
  type Self,
  scenario,
  seconds,
  swarm,
} from '@polder/testing';

type Json = Parameters<Self<Message>['ok']>[1];
type Operation = Parameters<Participant<Message>['onOperation']>[1];

type Message =
  | { readonly type: 'ping' }
  | { readonly type: 'update'; readonly id: number; readonly value: Json }
  | { readonly type: 'updated'; readonly id: number };

interface State {
  role: 'primary' | 'backup';
  value: Json;
  /** Writes that wait for the backup. */
  waiting: { id: number; value: Json }[];
}

const PING_US = milliseconds(50);
const FAILURE_TIMEOUT_US = milliseconds(200);

class Server implements Participant<Message> {
  state: State = { role: 'backup', value: null, waiting: [] };
  readonly #self: Self<Message>;

  constructor(self: Self<Message>) {
    this.#self = self;
  }

  get #peer(): number {
    return this.#self.member === 1 ? 2 : 1;
  }

  onStart(stored: Readonly<Record<string, Json>>): void {
    this.state.value = stored['value'] ?? null;
    // Member 1 is the primary on its first start only. After a crash, it assumes that member 2 has taken over.
    if (this.#self.member === 1 && stored['started'] === undefined) this.#becomePrimary();
    else this.#self.setTimer('silence', FAILURE_TIMEOUT_US);
    this.#self.store('started', true);
  }

  onMessage(from: number, message: Message): void {
    switch (message.type) {
      case 'ping':
        if (this.state.role === 'backup') this.#self.setTimer('silence', FAILURE_TIMEOUT_US);
        return;
      case 'update':
        this.state.value = message.value;
        this.#self.store('value', message.value);
        return this.#self.send(from, { type: 'updated', id: message.id });
      case 'updated':
        for (const { id, value } of this.state.waiting) if (id === message.id) this.#completeWrite(id, value);
        this.state.waiting = this.state.waiting.filter(({ id }) => id !== message.id);
        return;
    }
  }

  onOperation(id: number, { f, value }: Operation): void {
    if (this.state.role !== 'primary') return this.#self.fail(id, 'not the primary', this.#peer);
    if (f === 'read') return this.#self.ok(id, this.state.value);
    this.state.waiting.push({ id, value });
    this.#self.send(this.#peer, { type: 'update', id, value });
    // On a timeout, the primary assumes that the backup is dead, and completes the write alone.
    this.#self.setTimer(`write ${id}`, FAILURE_TIMEOUT_US);
  }

  onTimer(name: string): void {
    if (name === 'silence') return this.#becomePrimary();
    if (name === 'ping') return this.#ping();
    const pendingWrite = this.state.waiting.find(({ id }) => name === `write ${id}`);
    if (pendingWrite !== undefined) this.onMessage(this.#peer, { type: 'updated', id: pendingWrite.id });
  }

  #completeWrite(id: number, value: Json): void {
    this.state.value = value;
    this.#self.store('value', value);
    this.#self.ok(id, value);
  }

  #becomePrimary(): void {
    this.state.role = 'primary';
    this.#ping();
  }

  #ping(): void {
    this.#self.send(this.#peer, { type: 'ping' });
    this.#self.setTimer('ping', PING_US);
  }
}

const primaryBackup: Scenario<ParticipantTypes> = scenario({
  replicas: participants<Message, State>({
    name: 'primary-backup',
    members: 2,
    messages: ['ping', 'update', 'updated'],
    create: (self) => new Server(self),
    leads: (state) => state.role === 'primary',
  }),
  clients: 3,
  timeScaleUs: FAILURE_TIMEOUT_US,
})
  .workload(
    directWorkload('register', 'register', ({ draw, fresh }) =>
      draw(2) === 0 ? { f: 'read', key: 'x', value: null } : { f: 'write', key: 'x', value: fresh() },
    ),
  )
  .faults(swarm(partition('split'), crash(), pause(), clock.drift(500)))
  .sometimes('the backup has taken over', ({ simulation }) => simulation.member(2).status()?.leads === true)
  .eventually('nothing is left to do', { withinUs: seconds(1) })
  .check(linearizable());

export default primaryBackup;
