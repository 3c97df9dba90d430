import { describe, expect, test } from 'vitest';
import type { LiveMember, LiveState } from '../../../live-api.d.ts';
import { computeLayout } from '../../ring/layout.ts';
import { ringShapes } from '../../ring/shapes.ts';
import { Connection, encodeBase64Url } from './connection.ts';
import { describeHealth } from './health.ts';
import { hourShapes } from './hour.ts';
import { parentPrefix } from './keys.tsx';
import { toScene } from './live-scene.ts';

const NOW_MS = 100 * 60_000;

/** A cluster of five members, led by the third. */
function stateWith(
  changes: Readonly<Record<number, Partial<LiveMember>>> = {},
  rest: Partial<LiveState> = {},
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
      whyNoSpace: null,
      roundTripMs: 0.6,
      ...changes[id],
    }),
  );
  const past = { reigns: [{ fromMs: NOW_MS - 120_000, toMs: NOW_MS, leader: 'm3', term: 7 }], slowness: [] };
  return { atMs: NOW_MS, members, cuts: [], majority: 3, may: { cut: false, stop: false }, load: null, past, ...rest };
}

const SILENT = { role: null, reaches: [] } as const;

describe('the sentence on health', () => {
  const health = (state: LiveState): string[] => {
    const { main, more } = describeHealth(state, toScene(state));
    return [main.join(''), more.join('')];
  };

  test.each<[string, LiveState, RegExp, RegExp]>([
    ['all is well', stateWith(), /^All five members are up\. 3 leads/, /^3 has led for at least 2 minutes\.$/],
    ['one is behind', stateWith({ 5: { applied: 4 } }), /^All five/, /^5 is 1,200 entries behind\.$/],
    ['one is silent', stateWith({ 5: SILENT }), /^5 does not answer\. 3 leads\.$/, /even if one more fails\.$/],
    [
      'two are silent',
      stateWith({ 4: SILENT, 5: SILENT }),
      /^4 and 5 do not answer/,
      /If one more fails, they stop\.$/,
    ],
    [
      'the leader is silent',
      stateWith({ 3: SILENT }),
      /^Nobody leads at the moment\.$/,
      /^The others notice within seconds/,
    ],
    [
      'a majority is silent',
      stateWith({ 1: SILENT, 2: SILENT, 3: SILENT }),
      /^Nobody leads, so nothing can be written\.$/,
      /^2 members answer, and a decision needs 3\.$/,
    ],
    [
      'the leader cannot reach some',
      stateWith({ 3: { reaches: [1, 2, 3] } }),
      /^3 leads, but cannot reach 4 and 5\.$/,
      /If one more fails/,
    ],
    [
      'there is no space',
      stateWith({ 2: { whyNoSpace: 'The disk is full.' } }),
      /^2 has no space left/,
      /disk is full/,
    ],
    ['nobody answers', stateWith({ 1: SILENT, 2: SILENT, 3: SILENT, 4: SILENT, 5: SILENT }), /^No member answers/, /./],
  ])('%s', (_, state, main, more) => {
    const [first, second] = health(state);
    expect(first).toMatch(main);
    expect(second).toMatch(more);
  });
});

describe('the scene', () => {
  const shapesOf = (state: LiveState) => ringShapes(toScene(state), computeLayout(5, { width: 904, height: 700 }));

  test('shows roles and positions in the log with the shapes of the simulated cluster', () => {
    const changes = {
      1: { ...SILENT, isRunning: true },
      2: { ...SILENT, isRunning: false },
      5: { role: 'learner' },
    } as const;
    const { replicas } = shapesOf(stateWith({ ...changes, 3: { lastIndex: 1_205 } }));
    expect(replicas.map(({ role }) => role)).toEqual(['no answer', 'stopped', 'leader', 'follower', 'learner']);
    expect(replicas[2]?.cells).toMatchObject([{ text: '#1,205', look: 'waiting' }]);
    expect(replicas[3]?.cells).toMatchObject([{ text: '#1,204', look: 'saved' }]);
  });

  test('shows a leader hollow when no majority hears it', () => {
    const { replicas } = shapesOf(stateWith({ 3: { reaches: [3, 4] } }));
    expect(replicas[2]?.look).toBe('alone');
  });
});

describe('the strip', () => {
  const timeOf = (atMs: number): string => String(atMs / 60_000);

  test('is an hour long at most, and shows who led', () => {
    const minutes = (from: number, to: number, leader: string, term: number) => {
      return { fromMs: NOW_MS + from * 60_000, toMs: NOW_MS + to * 60_000, leader, term };
    };
    const reigns = [minutes(-70, -20, 'm1', 1), minutes(-20, -19.9, '', 0), minutes(-19.9, 0, 'm3', 2)];
    const slowness = [-3, -2, -1].map((at) => ({ atMs: NOW_MS + at * 60_000, slowestMs: -at * 10, slow: 0 }));
    const shapes = hourShapes(stateWith({}, { past: { reigns, slowness } }), 900, timeOf);
    expect(shapes.bands.map(({ text }) => text)).toEqual(['A leads', '', 'C leads']);
    expect(shapes.bands[0]).toMatchObject({ x: 0, type: 'leads' });
    expect(shapes.notes).toMatchObject([{ text: '6 s without a leader' }]);
    expect(shapes.ticks.map(({ text }) => text)).toEqual(['40', '55', '70', '85', '100']);
    expect(shapes.lineText).toBe('slowest 1 %, up to 30 ms');
  });

  test('begins with a short time', () => {
    expect(hourShapes(stateWith(), 900, timeOf).ticks[0]?.text).toBe('98');
  });
});

test('goes up by one name in a prefix', () => {
  expect(['a/b/c', 'a/b/', 'a/', 'a'].map(parentPrefix)).toEqual(['a/b/', 'a/', '', '']);
});

describe('the connection', () => {
  /** Answers one request after the other, then never again. */
  function connectionWith(...answers: readonly Response[]) {
    const left = [...answers];
    const asked: RequestInit[] = [];
    const connection = new Connection((_, options) => {
      asked.push(options ?? {});
      const answer = left.shift();
      return answer === undefined ? new Promise(() => undefined) : Promise.resolve(answer);
    }, 'secret');
    return { connection, asked };
  }

  test('says so when the page comes from a server of files', async () => {
    const { connection } = connectionWith(new Response('not found', { status: 404 }));
    connection.open();
    await expect.poll(() => connection.phase.value).toBe('absent');
  });

  test('sends the secret in its address, and says so when it is the wrong one', async () => {
    const { connection, asked } = connectionWith(new Response('{}', { status: 403 }));
    connection.open();
    await expect.poll(() => connection.phase.value).toBe('closed');
    expect(asked[0]?.headers).toEqual({ 'x-polder-lab': 'secret' });
  });

  test('shows the latest state, also when it comes in pieces, and nothing of it after a rejection', async () => {
    const text = `data: ${JSON.stringify(stateWith())}\n\n`;
    const pieces = new ReadableStream<Uint8Array>({
      start: (stream) => {
        for (const piece of [text.slice(0, 50), text.slice(50) + text.slice(0, 9)]) stream.enqueue(Buffer.from(piece));
      },
    });
    const { connection, asked } = connectionWith(
      new Response('{"error":"This cluster requires a login."}', { status: 401 }),
      new Response(pieces, { headers: { 'content-type': 'text/event-stream' } }),
      new Response('{"error":"The user or the password is wrong."}', { status: 401 }),
    );
    connection.open();
    await expect.poll(() => connection.phase.value).toBe('locked');
    connection.logIn('zoë', 'a:b');
    await expect.poll(() => connection.state.value?.members).toHaveLength(5);
    expect(asked[1]?.headers).toMatchObject({ authorization: `Polder ${encodeBase64Url('["zoë","a:b"]')}` });
    await expect(connection.ask('keys')).rejects.toThrow('The user or the password is wrong.');
    expect(connection.state.value).toBeNull();
    connection.close();
  });
});
