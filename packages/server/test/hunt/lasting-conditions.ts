/** Conditions that hit the services for a whole run, and spare the members. */
import { LOCAL_LATENCY, NORMAL_NETWORK } from '@polder/core/simulation/internal';
import { HOSTS, SERVICE_COUNT } from './hosts.ts';

const BLOCK_US = 2_000_000;
const HOUR_MS = 3_600_000;

const drawServices = (oracle) => oracle.pick([[1], [2], [1, 2]]);

function slowLinks(oracle) {
  const services = drawServices(oracle);
  const maxUs = oracle.pick([1_500_000, 300_000 + oracle.draw(1_200_000)]) / 2;
  const slow = { type: 'uniform', minUs: Math.floor(maxUs * 0.9), maxUs: Math.floor(maxUs) };
  const placeOf = Array.from({ length: SERVICE_COUNT + HOSTS.length }, (_, index) =>
    Number(services.includes(index + 1)),
  );
  const between = [
    [LOCAL_LATENCY, slow],
    [slow, LOCAL_LATENCY],
  ];
  // A link may also turn slow under connections that have measured a short round trip.
  const startUs = oracle.pick([0, oracle.draw(20_000_000)]);
  const latency = { type: 'links', placeOf, between };
  oracle.after(startUs, { type: 'weather', weather: { ...NORMAL_NETWORK, latency } });
  return `a round trip of ${Math.round(maxUs / 500)} ms for service ${services.join(' and ')}`;
}

function blockedEventLoops(oracle) {
  const services = drawServices(oracle);
  const maxGapUs = oracle.pick([100_000, 1_000_000, 4_000_000]);
  const blockSoon = (member) => {
    const gapUs = 20_000 + oracle.draw(maxGapUs);
    oracle.after(gapUs, { type: 'pause', member });
    oracle.after(gapUs + BLOCK_US, { type: 'resume', member });
    oracle.after(gapUs + BLOCK_US, () => blockSoon(member));
  };
  services.forEach(blockSoon);
  return `blocked event loops, up to ${maxGapUs / 1_000} ms apart, for service ${services.join(' and ')}`;
}

function wrongClock(oracle) {
  const member = 1 + oracle.draw(SERVICE_COUNT);
  const stepMs = oracle.pick([-1, 1]) * (2 * HOUR_MS + oracle.draw(10 * HOUR_MS));
  oracle.after(0, { type: 'clock', member, driftPpm: 0, stepMs });
  return `a clock that is off by ${stepMs} ms for service ${member}`;
}

/** Each begins its condition, and returns a description. */
export const CONDITIONS = [slowLinks, blockedEventLoops, wrongClock];
