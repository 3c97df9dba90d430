import { describe, expect, test } from 'vitest';
import type { LiveMember, LiveState } from '../../../live-api.d.ts';
import { computeLayout } from '../../ring/layout.ts';
import { ringShapes } from '../../ring/shapes.ts';
import { Connection, encodeBase64Url } from './connection.ts';
import { describeHealth } from './health.ts';
import { historyShapes } from './history-shapes.ts';
import { parentPrefix } from './keys.tsx';
import { toScene } from './live-scene.ts';

const NOW_MS = 100 * 60_000;

/** A cluster of five members, led by the third. */
function createState(
  memberOverrides: Readonly<Record<number, Partial<LiveMember>>> = {},
  stateOverrides: Partial<LiveState> = {},
): LiveState {
  const members = [1, 2, 3, 4, 5].map(
    (id): LiveMember => ({
      name: `m${id}`,
      address: `10.0.4.${id}:2379`,
      role: id === 3 ? 'leader' : 'follower',
      isRunning: null,
      isVoter: true,
      term: 7,
      leader: 3,
      commit: 1_204,
      applied: 1_204,
      lastIndex: 1_204,
      keys: 9,
      reaches: [1, 2, 3, 4, 5],
      relayed: [],
      whyNoSpace: null,
      roundTripMs: 0.6,
      ...memberOverrides[id],
    }),
  );
  const past = { reigns: [{ fromMs: NOW_MS - 120_000, toMs: NOW_MS, leader: 'm3', term: 7 }], slowness: [] };
  return {
    atMs: NOW_MS,
    members,
    cuts: [],
    quorum: 3,
    isOtherClusterAnswering: false,
    may: { cut: false, stop: false },
    load: null,
    past,
    ...stateOverrides,
  };
}

const UNREACHABLE = { role: null, reaches: [] } as const;

test('the picture calls members by their own names', () => {
  const { replicas, links } = ringShapes(toScene(createState()), computeLayout(5, { width: 904, height: 700 }));
  expect(replicas.map(({ name }) => name)).toEqual(['m1', 'm2', 'm3', 'm4', 'm5']);
  expect(links.filter(({ label }) => !/from m\d to m\d/.test(label))).toEqual([]);
});

describe('the health summary', () => {
  const summarize = (state: LiveState): string[] => {
    const { headline, detail } = describeHealth(state, toScene(state));
    return [headline.join(''), detail.join('')];
  };

  test.each<[string, LiveState, RegExp, RegExp]>([
    [
      'all members are healthy',
      createState(),
      /^All five members are up\. 3 leads/,
      /^3 has led for at least 2 minutes\.$/,
    ],
    ['one member lags', createState({ 5: { applied: 4 } }), /^All five/, /^5 is 1,200 entries behind\.$/],
    [
      'one member is unreachable',
      createState({ 5: UNREACHABLE }),
      /^5 does not answer\. 3 leads\.$/,
      /even if one more fails\.$/,
    ],
    [
      'a member that relays may fail next',
      createState({ 1: { relayed: [2, 3] }, 5: UNREACHABLE }),
      /^5 does not answer\. 3 leads\.$/,
      /^Writes still reach a majority\. Some links are broken, so the next failure may stop them\.$/,
    ],
    ['a link is relayed', createState({ 1: { relayed: [2] } }), /^All five/, /^1 does not reach 2 directly\.$/],
    [
      'two members are unreachable',
      createState({ 4: UNREACHABLE, 5: UNREACHABLE }),
      /^4 and 5 do not answer/,
      /If one more fails, they stop\.$/,
    ],
    [
      'the leader is unreachable',
      createState({ 3: UNREACHABLE }),
      /^Nobody leads at the moment\.$/,
      /^The others notice within seconds/,
    ],
    [
      'a majority is unreachable',
      createState({ 1: UNREACHABLE, 2: UNREACHABLE, 3: UNREACHABLE }),
      /^Nobody leads, so nothing can be written\.$/,
      /^2 members answer, and a decision needs 3\.$/,
    ],
    [
      'the leader cannot reach two members',
      createState({ 3: { reaches: [1, 2, 3] } }),
      /^3 leads, but cannot reach 4 and 5\.$/,
      /If one more fails/,
    ],
    [
      'a member’s disk is full',
      createState({ 2: { whyNoSpace: 'The disk is full.' } }),
      /^2 has no space left/,
      /disk is full/,
    ],
    [
      'all members are unreachable',
      createState({ 1: UNREACHABLE, 2: UNREACHABLE, 3: UNREACHABLE, 4: UNREACHABLE, 5: UNREACHABLE }),
      /^No member answers/,
      /./,
    ],
  ])('%s', (_, state, headlinePattern, detailPattern) => {
    const [headline, detail] = summarize(state);
    expect(headline).toMatch(headlinePattern);
    expect(detail).toMatch(detailPattern);
  });
});

describe('the drawing of the cluster', () => {
  const drawShapes = (state: LiveState) => ringShapes(toScene(state), computeLayout(5, { width: 904, height: 700 }));

  test('shows roles and log indexes with the same shapes as a simulated cluster', () => {
    const memberOverrides = {
      1: { ...UNREACHABLE, isRunning: true },
      2: { ...UNREACHABLE, isRunning: false },
      5: { role: 'learner' },
    } as const;
    const { replicas } = drawShapes(createState({ ...memberOverrides, 3: { lastIndex: 1_205 } }));
    expect(replicas.map(({ role }) => role)).toEqual(['no answer', 'stopped', 'leader', 'follower', 'learner']);
    expect(replicas[2]?.cells).toMatchObject([{ text: '#1,205', style: 'waiting' }]);
    expect(replicas[3]?.cells).toMatchObject([{ text: '#1,204', style: 'saved' }]);
  });

  test('draws a leader as an outline when it cannot reach a majority', () => {
    const { replicas } = drawShapes(createState({ 3: { reaches: [3, 4] } }));
    expect(replicas[2]?.style).toBe('isolated');
  });
});

test('names the leader that a member reports, if the lab has no address for the others', () => {
  const hidden = { role: null, isRunning: null, address: '', reaches: [], leader: 0, term: 0 };
  const state = createState({ 2: hidden, 3: hidden, 4: hidden, 5: hidden });
  const { headline, detail } = describeHealth(state, toScene(state));
  expect(headline.join('')).toBe('3 leads. This page gets no answer from 2, 3, 4 and 5.');
  expect(detail.join('')).toContain('--endpoints');
});

describe('the timeline strip', () => {
  const formatTime = (atMs: number): string => String(atMs / 60_000);

  test('spans at most an hour, and shows the leaders', () => {
    const leaderPeriod = (from: number, to: number, leader: string, term: number) => {
      return { fromMs: NOW_MS + from * 60_000, toMs: NOW_MS + to * 60_000, leader, term };
    };
    const reigns = [leaderPeriod(-70, -20, 'm1', 1), leaderPeriod(-20, -19.9, '', 0), leaderPeriod(-19.9, 0, 'm3', 2)];
    const slowness = [-3, -2, -1].map((offsetMinutes) => ({
      atMs: NOW_MS + offsetMinutes * 60_000,
      slowestMs: -offsetMinutes * 10,
      slow: 0,
    }));
    const shapes = historyShapes(createState({}, { past: { reigns, slowness } }), 900, formatTime);
    expect(shapes.bands.map(({ text }) => text)).toEqual(['m1 leads', '', 'm3 leads']);
    expect(shapes.bands[0]).toMatchObject({ x: 0, type: 'leads' });
    expect(shapes.leaderlessLabels).toMatchObject([{ text: '6 s without a leader' }]);
    expect(shapes.ticks.map(({ text }) => text)).toEqual(['40', '55', '70', '85', '100']);
    expect(shapes.latencyLabel).toBe('slowest 1 %, up to 30 ms');
  });

  test('spans only a few minutes while there is little data', () => {
    expect(historyShapes(createState(), 900, formatTime).ticks[0]?.text).toBe('98');
  });
});

test('parentPrefix removes the last path segment', () => {
  expect(['a/b/c', 'a/b/', 'a/', 'a'].map(parentPrefix)).toEqual(['a/b/', 'a/', '', '']);
});

describe('the connection', () => {
  /** Returns a connection that gets these responses in order. Further requests hang. */
  function createConnection(...responses: readonly Response[]) {
    const remaining = [...responses];
    const requests: RequestInit[] = [];
    const connection = new Connection((_, options) => {
      requests.push(options ?? {});
      const response = remaining.shift();
      return response === undefined ? new Promise(() => undefined) : Promise.resolve(response);
    }, 'secret');
    return { connection, requests };
  }

  test('enters the phase "noCluster" behind a static file server', async () => {
    const { connection } = createConnection(new Response('not found', { status: 404 }));
    connection.open();
    await expect.poll(() => connection.phase.value).toBe('noCluster');
  });

  test('sends the secret in a header, and enters the phase "forbidden" if the secret is wrong', async () => {
    const { connection, requests } = createConnection(new Response('{}', { status: 403 }));
    connection.open();
    await expect.poll(() => connection.phase.value).toBe('forbidden');
    expect(requests[0]?.headers).toEqual({ 'x-polder-lab': 'secret' });
  });

  test('reassembles a chunked state event, and clears the state after a 401', async () => {
    const text = `data: ${JSON.stringify(createState())}\n\n`;
    const chunks = new ReadableStream<Uint8Array>({
      start: (stream) => {
        for (const chunk of [text.slice(0, 50), text.slice(50) + text.slice(0, 9)]) stream.enqueue(Buffer.from(chunk));
      },
    });
    const { connection, requests } = createConnection(
      new Response('{"error":"This cluster requires a login."}', { status: 401 }),
      new Response(chunks, { headers: { 'content-type': 'text/event-stream' } }),
      new Response('{"error":"The user or the password is wrong."}', { status: 401 }),
    );
    connection.open();
    await expect.poll(() => connection.phase.value).toBe('needsLogin');
    connection.logIn('zoë', 'a:b');
    await expect.poll(() => connection.state.value?.members).toHaveLength(5);
    expect(requests[1]?.headers).toMatchObject({ authorization: `Polder ${encodeBase64Url('["zoë","a:b"]')}` });
    await expect(connection.get('keys', {}, new AbortController().signal)).rejects.toThrow(
      'The user or the password is wrong.',
    );
    expect(connection.state.value).toBeNull();
    connection.close();
  });
});
