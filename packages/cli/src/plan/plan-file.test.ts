import { expect, test } from 'vitest';
import { ExitCode } from '../exit-code.ts';
import { EXAMPLE_PLAN } from './example.ts';
import { checkDuration, parsePlan, parsePlanText } from './plan-file.ts';

const REGIONS = [{ name: 'ireland' }, { name: 'virginia', members: 2, load: 3 }];
const planWith = (overrides: object = {}) => parsePlan({ regions: REGIONS, ...overrides });

test('a plan needs only the names of known regions; everything else has defaults', () => {
  const spec = parsePlan({ regions: [{ name: 'ireland' }, { name: 'virginia' }, { name: 'oregon' }] });
  expect(spec.regions.map(({ members }) => members)).toEqual([1, 1, 1]);
  expect(spec.readLevels).toEqual({ weak: 0, eventual: 1, causal: 0, strong: 0 });
  expect(spec.writeLevels).toEqual(spec.readLevels);
  expect(spec.faults).toMatchObject({ memberDownPerMillion: 0, regionsCutPerMillion: 0, lossPerMillion: 0 });
  // A round trip of 68 ms, with a jitter of 10 %.
  expect(spec.between[0]?.[1]).toEqual({ type: 'uniform', minUs: 34_000, maxUs: 37_400 });
});

test('converts milliseconds to microseconds, and fractions to millionths', () => {
  const spec = planWith({
    roundTripMs: [
      [0.5, 70],
      [70, 0.5],
    ],
    jitter: 0,
    client: 0.25,
    diskWriteMs: [1, 4],
    reads: 0.9,
    keys: { count: 50, skew: 0.99 },
    roaming: 0.05,
    timeoutMs: 1_500,
    faults: { memberDown: 0.01, outageSeconds: 30, stall: 0.001, stallMs: 250 },
  });
  expect(spec.between[1]?.[0]).toEqual({ type: 'uniform', minUs: 35_000, maxUs: 35_000 });
  expect(spec.client).toEqual({ type: 'uniform', minUs: 250, maxUs: 250 });
  expect(spec.disk).toEqual({ minLatencyUs: 500, maxLatencyUs: 2_000 });
  expect(spec).toMatchObject({ readsPerMillion: 900_000, keys: 50, keySkewThousandths: 990, timeoutUs: 1_500_000 });
  expect(spec.faults).toMatchObject({ memberDownPerMillion: 10_000, memberOutageUs: 30_000_000, stallUs: 250_000 });
});

test('a link can have its own samples, distribution or mixture, by default in both directions', () => {
  const samples = planWith({ links: [{ from: 'ireland', to: 'virginia', oneWay: { samplesMs: [40, 35, 90] } }] });
  const measured = { type: 'measured', quantilesUs: [35_000, 40_000, 90_000] };
  expect(samples.between[0]?.[1]).toEqual(measured);
  expect(samples.between[1]?.[0]).toEqual(measured);
  const mixture = [
    { share: 0.9, oneWay: { paretoMs: { min: 30, alpha: 3.35 } } },
    { share: 0.1, oneWay: { exponentialMs: { min: 10, mean: 110 } } },
  ];
  const oneWayPlan = planWith({ links: [{ from: 'virginia', to: 'ireland', oneWay: { mixture }, bothWays: false }] });
  expect(oneWayPlan.between[1]?.[0]).toEqual({
    type: 'mixture',
    parts: [
      { perMillion: 900_000, latency: { type: 'pareto', minUs: 30_000, alphaThousandths: 3_350 } },
      { perMillion: 100_000, latency: { type: 'exponential', minUs: 10_000, meanUs: 100_000 } },
    ],
  });
  expect(oneWayPlan.between[0]?.[1]?.type).toBe('uniform');
});

test('the example is a valid plan', () => {
  expect(parsePlanText(JSON.stringify(EXAMPLE_PLAN), 'plan.json').regions).toHaveLength(3);
});

test.each<[string, unknown, string]>([
  ['null', null, 'The plan must be an object with regions'],
  ['no regions', {}, 'regions must be a list, not missing'],
  ['a misspelt field', { regions: REGIONS, perMinute: 3 }, 'perMinute is not a known field; expected one of regions,'],
  [
    'a misspelt level',
    { regions: REGIONS, levels: { reads: { stong: 1 } } },
    'levels.reads.stong is not a known field',
  ],
  ['no level at all', { regions: REGIONS, levels: { writes: { weak: 0 } } }, 'levels.writes must have a share above 0'],
  ['a share above 1', { regions: REGIONS, reads: 90 }, 'reads must be a number from 0 to 1, not 90'],
  ['a string instead of a number', { regions: REGIONS, perSecond: '100' }, 'perSecond must be a number from 0.001'],
  ['a fractional request count', { regions: REGIONS, requests: 1.5 }, 'requests must be an integer, not 1.5'],
  [
    'a duplicate region',
    { regions: [{ name: 'a' }, { name: 'a' }] },
    'regions must have unique names, but a appears twice',
  ],
  ['a region without a name', { regions: [{}] }, 'regions[0].name must be a string of 1 to 100 printable characters'],
  [
    'no member',
    { regions: [{ name: 'ireland', members: 0 }] },
    'regions must have from 1 to 31 members in total, not 0',
  ],
  [
    'a plan without load',
    { regions: [{ name: 'ireland', load: 0 }] },
    'regions must include a region with a load above 0',
  ],
  [
    'an unknown region and no round trips',
    { regions: [{ name: 'mars' }] },
    'roundTripMs is missing, and there is no built-in latency data for mars; known regions are virginia',
  ],
  [
    'an undersized matrix',
    { regions: REGIONS, roundTripMs: [[1, 2]] },
    'roundTripMs must have from 2 to 2 elements, not 1',
  ],
  [
    'a matrix that is not symmetric',
    {
      regions: REGIONS,
      roundTripMs: [
        [1, 60],
        [70, 1],
      ],
    },
    'roundTripMs[0][1] must be the same both ways, not 60 and 70',
  ],
  [
    'a link to an unknown region',
    { regions: REGIONS, links: [{ from: 'ireland', to: 'mars', oneWay: 3 }] },
    'links[0].to must be one of the regions ireland, virginia, not mars',
  ],
  [
    'a link with two distributions',
    { regions: REGIONS, links: [{ from: 'ireland', to: 'virginia', oneWay: { samplesMs: [1], uniformMs: [1, 2] } }] },
    'links[0].oneWay must be a number of milliseconds, or an object with one of',
  ],
  [
    'samples that are not numbers',
    { regions: REGIONS, client: { samplesMs: [1, null] } },
    'client.samplesMs[1] must be a number from 0 to 60000, not null',
  ],
  [
    'shares that do not sum to 1',
    { regions: REGIONS, client: { mixture: [{ share: 0.5, oneWay: 1 }] } },
    'client.mixture must have shares whose sum is 1, not 0.5',
  ],
  ['a reversed range', { regions: REGIONS, diskWriteMs: [4, 1] }, 'diskWriteMs must be the minimum and the maximum'],
  [
    'members that are always down',
    { regions: REGIONS, faults: { memberDown: 1 } },
    'faults.memberDown must be a number from 0 to 0.9, not 1',
  ],
])('%s is rejected with a message that names the field', (_, plan, message) => {
  expect(() => parsePlan(plan)).toThrow(message);
});

test('rejects invalid JSON with a message that suggests --example', () => {
  expect(() => parsePlanText('{ "regions": [', 'plan.json')).toThrow(
    expect.objectContaining({
      exitCode: ExitCode.unknown,
      message: expect.stringMatching(/^plan\.json is not JSON: .*--example/),
    }),
  );
});

test('rejects a plan with too much simulated time', () => {
  checkDuration(planWith({ requests: 20_000, perSecond: 0.02 }));
  expect(() => checkDuration(planWith({ requests: 20_000, perSecond: 0.001 }))).toThrow(
    'requests divided by perSecond must be at most 1000000 simulated seconds, not 20000000',
  );
});
