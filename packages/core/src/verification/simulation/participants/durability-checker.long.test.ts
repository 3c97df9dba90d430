import { describe, expect, it } from 'vitest';
import { blackout, crash, disk, network } from '../faults/index.ts';
import { Run } from '../search/run.ts';
import { type Scenario, scenario } from '../search/scenario.ts';
import { directWorkload } from '../workloads/index.ts';
import type { Participant, ParticipantsOptions, Self } from './participant.ts';
import { type ParticipantTypes, participants } from './protocol.ts';

/** The messages of a toy protocol in which each member votes once per term and issues ticket numbers to clients. */
type Message =
  | { readonly type: 'ask'; readonly term: number }
  | { readonly type: 'vote'; readonly term: number }
  | { readonly type: 'hello'; readonly term: number };

interface State {
  term: number;
  votedFor: number;
  /** The last ticket number issued. */
  ticket: number;
  /** Votes that are being stored. */
  pendingVotes: { readonly to: number; readonly term: number }[];
  /** Clients whose tickets are being stored. */
  pendingClients: { readonly id: number; readonly ticket: number }[];
}

type RemembersPredicate = NonNullable<ParticipantsOptions<Message, State>['remembers']>;
type Bug = 'none' | 'votes early' | 'answers early';

const remembersVotes: RemembersPredicate = ({ to, message }, { term, votedFor }) =>
  message?.type !== 'vote' || term > message.term || (term === message.term && votedFor === to);
const remembersTickets: RemembersPredicate = ({ operation, value }, { ticket }) =>
  operation === undefined || ticket >= Number(value);

class Voter implements Participant<Message> {
  state: State = { term: 0, votedFor: 0, ticket: 0, pendingVotes: [], pendingClients: [] };
  readonly #self: Self<Message>;
  readonly #bug: Bug;

  constructor(self: Self<Message>, bug: Bug) {
    this.#self = self;
    this.#bug = bug;
  }

  onStart({ vote, ticket }: Parameters<Participant<Message>['onStart']>[0]): void {
    Object.assign(this.state, vote ?? {}, { ticket: ticket ?? 0 });
  }

  /** Requests votes, and issues the next ticket number to the client. */
  onOperation(id: number): void {
    this.#self.broadcast({ type: 'ask', term: this.state.term + 1 });
    const ticket = ++this.state.ticket;
    this.#self.store('ticket', ticket);
    if (this.#bug === 'answers early') this.#self.ok(id, ticket);
    this.state.pendingClients.push({ id, ticket });
  }

  onMessage(from: number, { type, term }: Message): void {
    const { state } = this;
    if (type !== 'ask' || term <= state.term) return;
    Object.assign(state, { term, votedFor: from });
    this.#self.store('vote', { term, votedFor: from });
    // The vote is in memory but not yet durable. Messages that do not depend on it may be sent.
    this.#self.broadcast({ type: 'hello', term });
    if (this.#bug === 'votes early') this.#self.send(from, { type: 'vote', term });
    else state.pendingVotes.push({ to: from, term });
  }

  onStored(name: string): void {
    const client = name === 'ticket' ? this.state.pendingClients.shift() : undefined;
    if (client !== undefined) this.#self.ok(client.id, client.ticket);
    const vote = name === 'vote' ? this.state.pendingVotes.shift() : undefined;
    if (vote !== undefined) this.#self.send(vote.to, { type: 'vote', term: vote.term });
  }
}

function createVoterScenario(bug: Bug, remembers: RemembersPredicate): Scenario<ParticipantTypes> {
  const replicas = participants<Message, State>({
    name: 'voters',
    members: 3,
    messages: ['ask', 'vote', 'hello'],
    create: (self) => new Voter(self, bug),
    remembers,
  });
  return scenario({ replicas, faultPhaseUs: 1_000_000 })
    .workload(directWorkload('asks', 'none', () => ({ f: 'take', key: '', value: null })))
    .always({ rule: 'Memory' })
    .faults(crash(), blackout(), network.any());
}

/**
 * Returns the violations of `Memory`, the durability invariant: a restarted member must remember what it told others.
 */
const findDurabilityViolations = (voterScenario: Scenario<ParticipantTypes>, seeds: number) =>
  voterScenario.run({ seeds }).violations.filter(({ rule }) => rule === 'Memory');

describe('a member that has crashed', () => {
  it('remembers its votes only if it stores them before sending them', () => {
    expect(findDurabilityViolations(createVoterScenario('none', remembersVotes), 20)).toEqual([]);
    const [violation] = findDurabilityViolations(createVoterScenario('votes early', remembersVotes), 10);
    expect(violation?.sentence).toMatch(
      /^member \d sent {"type":"vote","term":\d+} to member \d, crashed, and has forgotten/,
    );
  });

  it('must remember its responses to clients', () => {
    expect(findDurabilityViolations(createVoterScenario('votes early', remembersTickets), 20)).toEqual([]);
    const [violation] = findDurabilityViolations(createVoterScenario('answers early', remembersTickets), 10);
    expect(violation?.sentence).toMatch(/^member \d answered a client's "take" with \d+, crashed, and has forgotten/);
  });

  it('may forget its votes if its disk was lost', () => {
    const voterScenario = createVoterScenario('none', remembersVotes).faults(disk.lost(), crash());
    const report = voterScenario.run({ seeds: 20 });
    expect(report.faults.wipe).toBeGreaterThan(5);
    expect(report.violations.filter(({ rule }) => rule === 'Memory')).toEqual([]);
  });

  it('causes the same violation in a run that resumes from a checkpoint', () => {
    const { spec } = createVoterScenario('votes early', remembersVotes);
    const seed = findDurabilityViolations(createVoterScenario('votes early', remembersVotes), 10)[0]?.seed ?? 0;
    const uninterruptedResult = new Run(spec, seed).play();
    expect(uninterruptedResult.violation?.rule).toBe('Memory');
    const [originalRun, resumedRun] = [new Run(spec, seed), new Run(spec, seed)];
    while (originalRun.simulation.events < uninterruptedResult.events - 50) originalRun.step();
    resumedRun.load(originalRun.save());
    expect(resumedRun.play().violation).toEqual(uninterruptedResult.violation);
  });
});
