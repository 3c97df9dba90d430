/**
 * The oracle for the zoo's captions. It parses each sentence, and checks it against the recording's member states,
 * links and history, and against the scene that is drawn. It shares no logic with the code that words the captions. A
 * sentence that it does not know counts as false.
 */
import type { RunPair } from '../../../src/comparison/difference.ts';
import { type SentenceParts, toPlainText } from '../../../src/ring/names.tsx';
import type { ClientEvent, MemberState, Recording } from '../../../src/run/recording.ts';
import type { Scene } from '../../../src/run/scene.ts';
import type { RunStep } from '../../../src/views/zoo/steps.ts';

/** A sentence in which `NAMES` stands for a list of replicas and `VALUE` for `x = 1` or `nothing`, and its condition. */
type Claim<Facts> = readonly [pattern: string, holds: (facts: Facts, ...groups: string[]) => boolean];

function isTrue<Facts>(claims: readonly Claim<Facts>[], sentence: string, facts: Facts): boolean {
  return claims.some(([pattern, holds]) => {
    const source = pattern
      .replaceAll('NAMES', '((?:[A-E], )*(?:[A-E] and )?[A-E])')
      .replaceAll('VALUE', '([xy] = \\d+|nothing)');
    const match = new RegExp(`^${source}$`).exec(sentence);
    return match !== null && holds(facts, ...match.slice(1));
  });
}

const parseIds = (names: string): number[] => (names.match(/[A-E]/g) ?? []).map((name) => name.charCodeAt(0) - 64);
const parseId = (name: string): number => name.charCodeAt(0) - 64;
const toEntryText = (value: string): string => value.replaceAll(' ', '');
const formatValue = ({ key, value }: ClientEvent): string =>
  value === null ? 'nothing' : `${key} = ${JSON.stringify(value)}`;

/** A run at one moment. `sinceUs` is the time of the previous step. */
class Moment {
  readonly recording: Recording;
  readonly scene: Scene;
  readonly sinceUs: number;
  readonly ids: readonly number[];
  /** The write that the step's text has named last, to which "it" and "the write" refer. */
  subject = '';
  /** The value that the step's read returns. */
  answer = '';

  constructor(recording: Recording, scene: Scene, sinceUs = 0) {
    this.recording = recording;
    this.scene = scene;
    this.sinceUs = sinceUs;
    this.ids = Array.from({ length: recording.memberCount }, (_, i) => i + 1);
  }

  getState(id: number, atUs = this.scene.atUs): MemberState | undefined {
    return this.recording.members[id]?.findLast((state) => state.atUs <= atUs);
  }

  isUp(id: number, atUs = this.scene.atUs): boolean {
    return this.getState(id, atUs)?.up !== false;
  }

  isLeader(id: number): boolean {
    return this.isUp(id) && this.getState(id)?.role === 'leader';
  }

  countCopies(id: number, value: string, atUs = this.scene.atUs): number {
    return this.getState(id, atUs)?.log.filter(({ text }) => text === toEntryText(value)).length ?? 0;
  }

  listHolders(value: string): number[] {
    return this.ids.filter((id) => this.countCopies(id, value) > 0);
  }

  /** Returns the indexes at which a replica has committed this write. */
  listCommits(id: number, value: string): number[] {
    const { log = [], commitIndex = 0 } = this.getState(id) ?? {};
    return log.flatMap(({ index, text }) => (text === toEntryText(value) && index <= commitIndex ? [index] : []));
  }

  /** Returns the writes that the most advanced replica has committed, in order. */
  listCommittedWrites(): string[] {
    const [newest] = this.ids.flatMap((id) => this.getState(id) ?? []).sort((a, b) => b.commitIndex - a.commitIndex);
    return newest?.log.flatMap(({ index, text }) => (index <= newest.commitIndex && text !== '' ? [text] : [])) ?? [];
  }

  /** Whether exactly the links between these replicas and the others are cut. */
  isCutOff(ids: readonly number[], atUs = this.scene.atUs): boolean {
    const links = this.recording.partitions.findLast((each) => each.atUs <= atUs)?.links ?? [];
    return this.ids.every((a) =>
      this.ids.every(
        (b) => links.some(([from, to]) => from === a && to === b) === (ids.includes(a) !== ids.includes(b)),
      ),
    );
  }

  listRecentFaults(type: string, id: number) {
    return this.recording.faults
      .filter(({ atUs }) => atUs > this.sinceUs && atUs <= this.scene.atUs)
      .map(({ fault }) => fault)
      .filter((fault) => fault.type === type && 'member' in fault && fault.member === id);
  }

  /** Returns the replicas whose "yes" has reached this one during its last campaign. */
  listVoters(id: number): number[] {
    const [fromUs = 0, toUs = 0] = ['election', 'elected'].map(
      (type) =>
        this.recording.markers.findLast(
          (marker) => marker.type === type && marker.member === id && marker.atUs <= this.scene.atUs,
        )?.atUs,
    );
    return this.recording.messages.flatMap(({ from, to, category, arrivesUs }) =>
      to === id && category === 'yes' && arrivesUs.some((atUs) => atUs >= fromUs && atUs <= toUs) ? [from] : [],
    );
  }

  /** Returns the clients' events so far that have this value. Without `f`, both reads and writes count. */
  listEvents(type: ClientEvent['type'], value: string, f?: string): ClientEvent[] {
    return this.recording.history.filter(
      (event) =>
        event.time <= this.scene.atUs &&
        event.type === type &&
        event.f === (f ?? event.f) &&
        formatValue(event) === value,
    );
  }

  findInvocation({ index, process }: ClientEvent): ClientEvent | undefined {
    return this.recording.history.findLast((event) => event.index < index && event.process === process);
  }

  /** Returns the invocation of the read that this replica answers right now with this value. */
  findRead(name: string, value: string): ClientEvent | undefined {
    return this.listEvents('ok', value, 'read')
      .filter(({ time }) => time === this.scene.atUs)
      .map((response) => this.findInvocation(response))
      .find((invocation) => invocation?.member === parseId(name));
  }

  /** Whether a client was told of `newer` before the final read began, and no order puts the read's value after it. */
  isStale(newer: string, f: string): boolean {
    const read = this.recording.history.findLast(({ type }) => type === 'ok');
    const beganUs = (read && this.findInvocation(read)?.time) ?? -1;
    const knownSinceUs = this.answer === 'nothing' ? 0 : this.listEvents('ok', this.answer)[0]?.time;
    const requests = [
      ...this.listEvents('invoke', newer, 'write'),
      ...this.listEvents('ok', newer, 'read').map((response) => this.findInvocation(response)),
    ];
    return (
      newer !== this.answer &&
      this.listEvents('ok', newer, f).some(({ time }) => time <= beganUs) &&
      requests.some((request) => request !== undefined && knownSinceUs !== undefined && request.time >= knownSinceUs)
    );
  }

  hasBubble(text: string): boolean {
    return this.scene.clients?.some(({ bubbleText }) => bubbleText === text) === true;
  }

  /** Whether a client has been told this about the write, and is drawn saying so. */
  hears(type: 'ok' | 'fail', value: string): boolean {
    const bubbleText = `${value} ${type === 'ok' ? 'is saved' : 'has failed'}`;
    return this.listEvents(type, value, 'write').length > 0 && this.hasBubble(bubbleText);
  }

  hasRead(value: string): boolean {
    return this.listEvents('ok', value, 'read').length > 0 && this.hasBubble(`I get ${value}`);
  }

  isSaved(value: string): boolean {
    const isCommitted = this.ids.some((id) => this.listCommits(id, value).length > 0);
    return isCommitted || this.listEvents('ok', value, 'write').length > 0;
  }
}

const each =
  (holds: (moment: Moment, id: number, ...groups: string[]) => boolean) =>
  (moment: Moment, names = '', ...groups: string[]): boolean =>
    parseIds(names).every((id) => holds(moment, id, ...groups));

const FAULT_CLAIMS: readonly Claim<Moment>[] = [
  ['The network is cut: NAMES cannot reach the others', (m, names) => m.isCutOff(parseIds(names))],
  ['The network works again', (m) => m.isCutOff([]) && !m.isCutOff([], m.sinceUs)],
  [
    'For a while, NAMES could not reach the others',
    (m, names) =>
      m.isCutOff([]) &&
      m.recording.partitions.some(
        ({ atUs }) => atUs > m.sinceUs && atUs <= m.scene.atUs && m.isCutOff(parseIds(names), atUs),
      ),
  ],
  ['NAMES restarts?', each((m, id) => m.isUp(id) && m.listRecentFaults('crash', id).length > 0)],
  [
    'NAMES loses? power for a moment',
    each((m, id) => m.isUp(id) && m.listRecentFaults('crash', id).some((fault) => 'power' in fault && fault.power)),
  ],
  ['NAMES stops?', each((m, id) => !m.isUp(id))],
  ['NAMES (?:is back|are back|starts? again)', each((m, id) => m.isUp(id) && !m.isUp(id, m.sinceUs))],
  ['NAMES begins? to lie', each((m, id) => m.listRecentFaults('control', id).length > 0)],
  ['NAMES (?:has a wrong clock|have wrong clocks)', each((m, id) => m.listRecentFaults('clock', id).length > 0)],
  [
    'NAMES notices? a contradiction, and stops?',
    each((m, id) => !m.isUp(id) && m.listRecentFaults('crash', id).length === 0),
  ],
];

const ELECTION_CLAIMS: readonly Claim<Moment>[] = [
  ['NAMES leads', each((m, id) => m.isLeader(id))],
  [
    'NAMES has led for a while',
    each(
      (m, id) => m.recording.members[id]?.some(({ atUs, role }) => atUs < m.scene.atUs && role === 'leader') === true,
    ),
  ],
  [
    'NAMES (?:votes? for|promises? to follow) NAMES, which now leads',
    each(
      (m, id, leader) =>
        m.isLeader(parseId(leader)) &&
        m.listVoters(parseId(leader)).includes(id) &&
        m.isUp(id) &&
        !m.scene.cuts.some(([from, to]) => from === id && to === parseId(leader)),
    ),
  ],
  ['NAMES both lead term (\\d+)', each((m, id, term) => m.isLeader(id) && m.getState(id)?.term === Number(term))],
  [
    'NAMES voted for both',
    each((m, id) => m.ids.filter((other) => m.isLeader(other) && m.listVoters(other).includes(id)).length > 1),
  ],
  [
    'NAMES has (\\d) of (\\d) votes, and NAMES has (\\d)',
    (m, first, firstCount, total, second, secondCount) =>
      [first, second].map((name) => new Set(m.listVoters(parseId(name))).size + 1).join() ===
        `${firstCount},${secondCount}` && Number(total) === m.ids.length,
  ],
];

const LOG_CLAIMS: readonly Claim<Moment>[] = [
  ['NAMES ha(?:s|ve) VALUE', (m, names, value) => m.listHolders(value).join() === parseIds(names).join()],
  ['(?:Now no|No) replica has VALUE', (m, value) => m.listHolders(value).length === 0],
  ['NAMES does not have VALUE', each((m, id, value) => m.countCopies(id, value) === 0)],
  [
    'NAMES does not have VALUE from \\w+ (\\d+) \\(\\w+\\), but (an empty entry|[xy] = \\d+) from \\w+ (\\d+) \\(\\w+\\)',
    each((m, id, value, term, rival, rivalTerm) => {
      const hasEntry = (state: MemberState | undefined, text: string, entryTerm: string): boolean =>
        state?.log.some((entry) => entry.text === text && entry.term === Number(entryTerm)) === true;
      return (
        m.countCopies(id, value) === 0 &&
        m.recording.members.flat().some((state) => hasEntry(state, toEntryText(value), term)) &&
        hasEntry(m.getState(id), rival === 'an empty entry' ? '' : toEntryText(rival), rivalTerm)
      );
    }),
  ],
  ['It counts as saved', (m) => m.ids.some((id) => m.listCommits(id, m.subject).length > 0)],
  [
    'VALUE arrives again, and is written a second time',
    (m, value) => {
      const writes = m.listCommittedWrites();
      return writes.at(-1) === toEntryText(value) && writes.slice(0, -1).includes(toEntryText(value));
    },
  ],
  [
    'It overwrites VALUE',
    (m, value) => m.listCommittedWrites().findLast((text, _, all) => text !== all.at(-1)) === toEntryText(value),
  ],
  [
    'The log of NAMES lacks VALUE, which was saved',
    each((m, id, value) => m.isLeader(id) && m.countCopies(id, value) === 0 && m.isSaved(value)),
  ],
  [
    'NAMES cop(?:y|ies) the log of NAMES, which has no VALUE',
    each(
      (m, id, leader, value) =>
        m.countCopies(id, value, m.sinceUs) > 0 &&
        m.countCopies(id, value) + m.countCopies(parseId(leader), value) === 0,
    ),
  ],
  [
    'NAMES (leads, and )?goes on without VALUE',
    each((m, id, leads, value) => (!leads || m.isLeader(id)) && m.isUp(id) && m.countCopies(id, value) === 0),
  ],
  [
    'NAMES still ha(?:s|ve) it, so the replicas differ',
    (m, names) => m.listHolders(m.subject).join() === parseIds(names).join() && parseIds(names).length < m.ids.length,
  ],
  [
    'NAMES has VALUE in its log, but not in its data',
    each((m, id, value) => {
      const read = m.recording.history.at(-1);
      const isMissedByRead = read !== undefined && m.findInvocation(read)?.member === id && formatValue(read) !== value;
      return m.countCopies(id, value) > 0 && isMissedByRead;
    }),
  ],
  [
    'NAMES has VALUE in its log, but had not applied it to its data yet',
    (m, name, value) => {
      const writes = m.scene.members[parseId(name) - 1]?.log.map(({ text }) => text) ?? [];
      const laterWrites = writes.slice(writes.lastIndexOf(toEntryText(m.answer)) + 1);
      return m.findRead(name, m.answer) !== undefined && laterWrites.includes(toEntryText(value));
    },
  ],
  [
    'NAMES saves (.+), and NAMES saves (.+) in its place',
    (m, first, firstWrites, second, secondWrites) => {
      const listBatch = (name: string, sequence: number): string =>
        m.scene.members
          .find(({ id, commitIndex }) => id === parseId(name) && commitIndex >= sequence)
          ?.log.flatMap(({ index, text }) => (Math.ceil(index) === sequence ? [text.replace('=', ' = ')] : []))
          .join(' and ') ?? 'unknown';
      return (
        firstWrites !== secondWrites &&
        m
          .listCommits(parseId(first), firstWrites.split(' and ')[0] ?? '')
          .map(Math.ceil)
          .some((at) => listBatch(first, at) === firstWrites && (listBatch(second, at) || 'nothing') === secondWrites)
      );
    },
  ],
];

const hasLiar = ({ scene }: Moment): boolean => scene.members.some(({ isByzantine }) => isByzantine === true);

const CLIENT_CLAIMS: readonly Claim<Moment>[] = [
  [
    'A client writes VALUE at NAMES',
    (m, value, name) => m.listEvents('invoke', value, 'write').some(({ member }) => member === parseId(name)),
  ],
  ['The client hears that it is saved', (m) => m.hears('ok', m.subject)],
  ['The client hears that it has failed', (m) => m.hears('fail', m.subject)],
  [
    'The client still waits',
    (m) =>
      m.hasBubble(`Save ${m.subject}`) &&
      (['ok', 'fail', 'info'] as const).every((type) => m.listEvents(type, m.subject, 'write').length === 0),
  ],
  [
    '(?:A client reads x at|Now a client asks) NAMES(?: for x)? and gets VALUE',
    (m, name, value) => m.findRead(name, value) !== undefined && m.hasRead(value),
  ],
  [
    'The client that wrote VALUE asks NAMES for x, and gets VALUE',
    (m, written, name, value) =>
      m.findRead(name, value) !== undefined &&
      m.listEvents('ok', written, 'write').length > 0 &&
      m.hasBubble(`You said ${written.slice('x = '.length)} was saved!`),
  ],
  ['Now the client that wrote VALUE hears that this has failed', (m, value) => m.hears('fail', value)],
  ['But the client that wrote VALUE was told that this had failed', (m, value) => m.hears('fail', value)],
  ['But a client has read VALUE', (m, value) => m.hasRead(value)],
  ['But a client had read VALUE before', (m, value) => m.isStale(value, 'read') && m.hasRead(value)],
  ['But VALUE was saved before', (m, value) => m.isStale(value, 'write') && m.hears('ok', value)],
  ['The answer is out of date', (m) => m.isStale(m.subject, 'read') || m.isStale(m.subject, 'write')],
  ['That is older than VALUE', (m, value) => m.isStale(value, 'write')],
  ['A saved write is gone', (m) => m.isStale(m.subject, 'write')],
  ['But nobody has written that', (m) => m.listEvents('invoke', m.answer, 'write').length === 0],
  ['One replica lies, and the client believes it', hasLiar],
  ['A liar has told them different things', hasLiar],
];

/** These state how a protocol works, not what happens in a run. */
const GENERAL_CLAIMS: readonly Claim<Moment>[] = [
  'The leader takes what clients write, and copies it to the others',
  'A request is sent again if its answer takes too long',
  'A replica that sees this stops itself',
  'They can now save different values',
].map((sentence) => [sentence, () => true]);

const STEP_CLAIMS = [...FAULT_CLAIMS, ...ELECTION_CLAIMS, ...LOG_CLAIMS, ...CLIENT_CLAIMS, ...GENERAL_CLAIMS];

/** Returns the sentences of the steps that do not hold. */
export function listFalseSentences(
  recording: Recording,
  steps: readonly RunStep[],
  drawnSceneAt: (atUs: number) => Scene,
): string[] {
  return steps.flatMap(({ atUs, headline, detail }, i) => {
    const moment = new Moment(recording, drawnSceneAt(atUs), steps[i - 1]?.atUs);
    const sentences = `${toPlainText(headline)} ${toPlainText(detail)}`.trim().split(/\.(?: |$)/);
    return sentences.slice(0, -1).flatMap((sentence) => {
      moment.subject = /(?<!gets )[xy] = \d+/.exec(sentence)?.[0] ?? moment.subject;
      moment.answer = /gets (.+)/.exec(sentence)?.[1] ?? moment.answer;
      return isTrue(STEP_CLAIMS, sentence, moment) ? [] : [`step ${i + 1}: ${sentence}`];
    });
  });
}

const sends = ({ scene }: Moment, from: string, label: string, to: string): boolean =>
  scene.messagesInFlight.some((sent) => sent.from === parseId(from) && sent.to === parseId(to) && sent.label === label);

/** What one of two compared runs shows at their first difference. */
const DIFFERENCE_CLAIMS: readonly Claim<Moment>[] = [
  ['a client reads VALUE', (m, value) => m.hasRead(value)],
  ['a client hears that x has no value', (m) => m.hasRead('nothing')],
  ['a client hears that VALUE is saved', (m, value) => m.hears('ok', value)],
  ['a client hears that VALUE has failed', (m, value) => m.hears('fail', value)],
  ['a client gets no answer', (m) => m.hasBubble('No answer')],
  ['a client still waits', ({ scene }) => scene.clients?.some(({ bubbleStyle }) => bubbleStyle === 'pending') === true],
  ['NAMES calls VALUE saved', each((m, id, value) => m.listCommits(id, value).length > 0)],
  ['NAMES becomes the leader(?: with \\d of \\d \\w+)?', each((m, id) => m.isLeader(id))],
  ['NAMES stops leading', each((m, id) => !m.isLeader(id))],
  ['NAMES votes for NAMES', (m, from, to) => sends(m, from, 'yes', to)],
  ['NAMES says “(.+)” to NAMES', sends],
  [
    'NAMES puts VALUE into its log( a second time)?',
    each((m, id, value, again) => m.countCopies(id, value) > (again ? 1 : 0)),
  ],
];

/** Returns the sentence about the first difference if the two scenes do not show it, or else null. */
export function findFalseDifference(
  sentence: SentenceParts,
  scenes: RunPair<Scene>,
  recordings: RunPair<Recording>,
): string | null {
  const text = toPlainText(sentence);
  const [, preposition, actor, first, second] =
    /^(With|Without) the rule, (a client|[A-E]) (.+); \w+ the rule, it (.+)\.$/.exec(text) ?? [];
  const shows = (run: keyof RunPair<Scene>, verbPhrase = ''): boolean =>
    isTrue(DIFFERENCE_CLAIMS, `${actor} ${verbPhrase}`, new Moment(recordings[run], scenes[run]));
  const firstRun = preposition === 'With' ? 'withRule' : 'withoutRule';
  const secondRun = preposition === 'With' ? 'withoutRule' : 'withRule';
  const holds =
    shows(firstRun, first) && !shows(secondRun, first) && (second === 'does not' || shows(secondRun, second));
  return holds ? null : text;
}
