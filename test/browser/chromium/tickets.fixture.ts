/** A typical user-written scenario with a bug: members respond before their write is durable. */
import {
  type ClientOperation,
  check,
  crash,
  directWorkload,
  type Json,
  type Participant,
  participants,
  type Self,
  scenario,
} from '@polder/testing';

/** Text that would run a script if a page or an image interpreted it as markup. */
const MARKUP = '</script><img src=x onerror="alert(1)">';

type Message =
  | { readonly type: 'want'; readonly id: number; readonly note: string }
  | { readonly type: 'have'; readonly id: number; readonly ticket: number };

class Dispenser implements Participant<Message> {
  state = { last: 0, note: MARKUP };
  readonly #self: Self<Message>;

  constructor(self: Self<Message>) {
    this.#self = self;
  }

  onStart(stored: Readonly<Record<string, Json>>): void {
    this.state.last = Number(stored['last'] ?? 0);
  }

  onOperation(id: number, _operation: ClientOperation): void {
    if (this.#self.member === 1) this.#self.ok(id, this.#issueTicket());
    else this.#self.send(1, { type: 'want', id, note: MARKUP });
  }

  onMessage(from: number, message: Message): void {
    if (message.type === 'want') this.#self.send(from, { type: 'have', id: message.id, ticket: this.#issueTicket() });
    else this.#self.ok(message.id, message.ticket);
  }

  #issueTicket(): number {
    this.state.last++;
    this.#self.store('last', this.state.last);
    return this.state.last;
  }
}

const uniqueTicketsCheck = check('Unique', (history) => {
  const issuedTickets = new Set<unknown>();
  for (const { type, value } of history) {
    if (type !== 'ok') continue;
    if (issuedTickets.has(value))
      return { result: 'invalid', sentence: `ticket ${value} was given out twice ${MARKUP}` };
    issuedTickets.add(value);
  }
  return { result: 'valid', sentence: '' };
});

export const tickets = scenario({
  replicas: participants<Message, Dispenser['state']>({
    name: 'tickets <b>',
    members: 3,
    messages: ['want', 'have'],
    create: (self) => new Dispenser(self),
  }),
})
  .workload(directWorkload('tickets', 'none', () => ({ f: 'take', key: MARKUP, value: null })))
  .faults(crash())
  .check(uniqueTicketsCheck);
