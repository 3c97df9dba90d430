/**
 * The page's URL encodes everything that is shown, so a link reproduces it. All of it is in the fragment, which
 * browsers never send to a server:
 *
 * #cluster?raft=5&seed=7&do=400000:stop2~410000:start2&at=512000&pick=B&engine=k3f9
 *
 * `do` lists the user's changes, `pick` is the selection, and `engine` is the run's hash. `first` describes the
 * original run of a fork. `course` is the source of generated faults, if there are any.
 *
 * A view with its own steps has short links, whose path names the step: #lessons/quorums/2.
 */
import type { Change, TimedChange } from './changes.ts';
import type { Plan } from './messages.ts';
import type { Link } from './recording.ts';
import { DEFAULT_SETUP, PROTOCOLS, type ProtocolId, type Setup, VARIANTS } from './setup.ts';

export interface Address {
  readonly view: string;
  readonly plan: Plan;
  /** The virtual time that is shown. If null, the run plays from its first election. */
  readonly atUs: number | null;
  /** The selected replica, such as `B`, or the `messageKey` of the selected message. */
  readonly selection: string;
  /** The hash of the run up to `atUs`. A mismatch reveals that the engine has changed since the link was made. */
  readonly runHash: string;
  /** The current view's own state. */
  readonly viewState: string;
  /** Whether the address names a run to play from its start. A bare one, such as `#cluster`, keeps the open run. */
  readonly namesRun?: true;
  /** The path of the scenario's code. Present only in the URL printed by `polder lab --scenario`. */
  readonly scenarioPath?: string;
}

const MEMBERS_MAX = 11;

export function formatAddress({ view, plan, atUs, selection, runHash, viewState }: Address): string {
  const { setup, changes, original } = plan;
  const fields: [string, string][] = [
    [setup.protocol, String(setup.members)],
    ['seed', String(setup.seed)],
    ['course', setup.faultSource === 'none' ? '' : setup.faultSource],
    ['bug', setup.bug ?? ''],
    ['scenario', encodeURIComponent(setup.scenario ?? '')],
    ['variant', setup.variant ?? ''],
    ['do', changes.map(formatChange).join('~')],
    ['first', original === null ? '' : [original.forkUs, ...original.changes.map(formatChange)].join('~')],
    ['at', atUs === null ? '' : String(Math.round(atUs))],
    ['pick', selection],
    ['view', encodeURIComponent(viewState)],
    ['engine', runHash],
  ];
  const presentFields = fields.filter(([, value]) => value !== '').map(([name, value]) => `${name}=${value}`);
  return `#${view}?${presentFields.join('&')}`;
}

/** Parses an address. Throws an error with a message for the user if it is malformed. */
export function parseAddress(hash: string): Address {
  const [path = '', query = ''] = hash.replace(/^#/, '').split('?', 2);
  const [view = '', ...viewState] = path.split('/');
  const fields = new URLSearchParams(query);
  const setup = parseSetup(fields);
  // `parseSetup` skips a value that it does not know. Other sites add fields, so an unknown one must only be whole.
  const parsed: Record<string, unknown> = { course: setup.faultSource, bug: setup.bug, variant: setup.variant };
  for (const [name, value] of fields) {
    if (value === '' || (Object.hasOwn(parsed, name) && parsed[name] !== value))
      throw malformedLinkError(`"${name}=${value}" is not known`);
  }
  // In a run of `polder hunt`, the cluster size depends on the seed.
  const memberCount = setup.faultSource === 'none' ? setup.members : MEMBERS_MAX;
  const originalParts = fields.get('first')?.split('~') ?? null;
  const changes = parseChanges(fields.get('do')?.split('~') ?? [], memberCount);
  if (changes.length > 0 && !fields.has('at')) throw malformedLinkError('its end is missing');
  return {
    view,
    plan: {
      setup,
      changes,
      original:
        originalParts === null
          ? null
          : { forkUs: parseNumber(originalParts[0], 1e12), changes: parseChanges(originalParts.slice(1), memberCount) },
    },
    atUs: fields.has('at') ? parseNumber(fields.get('at') ?? '', 1e12) : null,
    selection: /^([A-K]|[\d.]{1,12})$/.exec(fields.get('pick') ?? '')?.[0] ?? '',
    runHash: fields.get('engine') ?? '',
    viewState: fields.get('view') ?? viewState.join('/'),
    ...(fields.has(setup.protocol) && !fields.has('at') ? { namesRun: true } : {}),
    ...(fields.has('code') ? { scenarioPath: fields.get('code') ?? '' } : {}),
  };
}

function parseSetup(fields: URLSearchParams): Setup {
  const protocol = (Object.keys(PROTOCOLS) as ProtocolId[]).find((name) => fields.has(name)) ?? DEFAULT_SETUP.protocol;
  const members = fields.has(protocol) ? parseNumber(fields.get(protocol), MEMBERS_MAX) : DEFAULT_SETUP.members;
  if (members === 0) throw malformedLinkError('a cluster needs at least one member');
  const seed = fields.has('seed') ? parseNumber(fields.get('seed'), 2 ** 32) : DEFAULT_SETUP.seed;
  const [faultSource = 'none'] = /^(hunt|trace-[\w-]+)$/.exec(fields.get('course') ?? '') ?? [];
  const [bug] = /^[\w-]+$/.exec(fields.get('bug') ?? '') ?? [];
  const variant = VARIANTS.find((name) => name === fields.get('variant'));
  const optionalFields = {
    ...(bug === undefined ? {} : { bug }),
    ...(variant === undefined ? {} : { variant }),
    ...(protocol === 'own' ? { scenario: fields.get('scenario') ?? '' } : {}),
  };
  return { protocol, members, seed, faultSource: faultSource as Setup['faultSource'], ...optionalFields };
}

function formatChange({ atUs, change }: TimedChange): string {
  switch (change.type) {
    case 'stop':
    case 'start':
    case 'power':
    case 'lie':
    case 'read':
      return `${atUs}:${change.type}${change.member}`;
    case 'cut':
      return `${atUs}:cut${change.links.map(([from, to]) => `${from}-${to}`).join('.')}`;
    case 'write':
      return `${atUs}:write${change.member}.${change.value}`;
    case 'clock':
      return `${atUs}:clock${change.member}.${change.percent}`;
    case 'members': {
      const lists = [change.add, change.promote, change.remove].map((ids) => ids.join('-'));
      return `${atUs}:members${[change.member, ...lists].join('.')}`;
    }
    case 'message':
      return `${atUs}:message${[`${change.from}-${change.to}`, change.dueUs, ...change.arrivesUs].join('.')}`;
    default:
      return change satisfies never;
  }
}

function parseChanges(encodedChanges: readonly string[], memberCount: number): TimedChange[] {
  const changes = encodedChanges.map((each) => {
    const [, atUs, type = '', args = ''] = /^(\d+):([a-z]+)([\d.-]*)$/.exec(each) ?? [];
    if (atUs === undefined) throw malformedLinkError(`"${each}" is not a change`);
    return { atUs: parseNumber(atUs, 1e12), change: parseChange(type, args, memberCount) };
  });
  if (changes.some(({ atUs }, i) => atUs < (changes[i - 1]?.atUs ?? 0)))
    throw malformedLinkError('its changes are out of order');
  return changes;
}

function parseChange(type: string, args: string, memberCount: number): Change {
  const parts = args.split('.');
  const parseMember = (text: string | undefined): number => {
    const member = parseNumber(text, memberCount);
    if (member === 0) throw malformedLinkError('members are numbered from 1');
    return member;
  };
  const parseNetworkLink = (text: string): Link => {
    const [from, to] = text.split('-').map(parseMember);
    if (from === undefined || to === undefined || from === to)
      throw malformedLinkError(`"${text}" is not a pair of members`);
    return [from, to];
  };
  const parseMembers = (text: string): number[] => (text === '' ? [] : text.split('-').map(parseMember));
  switch (type) {
    case 'stop':
    case 'start':
    case 'power':
    case 'lie':
    case 'read':
      return { type, member: parseMember(args) };
    case 'cut':
      return { type, links: args === '' ? [] : parts.map(parseNetworkLink) };
    case 'write':
      return { type, member: parseMember(parts[0]), value: parseNumber(parts[1], 1e9) };
    case 'clock': {
      const percent = parseNumber(parts[1], 190);
      if (percent < 10) throw malformedLinkError('a clock speed must be at least 10 %');
      return { type, member: parseMember(parts[0]), percent };
    }
    case 'members': {
      const [add = [], promote = [], remove = []] = parts.slice(1).map((ids) => parseMembers(ids));
      return { type, member: parseMember(parts[0]), add, promote, remove };
    }
    case 'message': {
      const [from, to] = parseNetworkLink(parts[0] ?? '');
      const [dueUs = 0, ...arrivesUs] = parts.slice(1).map((each) => parseNumber(each, 1e12));
      return { type, from, to, dueUs, arrivesUs };
    }
    default:
      throw malformedLinkError(`"${type}" is not a known change type`);
  }
}

function parseNumber(text: string | null | undefined, max: number): number {
  const number = /^\d{1,13}$/.test(text ?? '') ? Number(text) : Number.NaN;
  if (number <= max) return number;
  throw malformedLinkError(text ? `"${text}" is not an integer from 0 to ${max}` : 'a number is missing');
}

export function malformedLinkError(reason: string): Error {
  // The reason quotes the link, which may be very long.
  const shortReason = reason.replace(/(.{100}).+/, '$1…');
  return new Error(`This link is damaged: ${shortReason}. Check that you copied all of it.`);
}
