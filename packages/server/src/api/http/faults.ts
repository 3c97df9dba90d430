import { BYZANTINE_FAULTS, PolderError } from '@polder/core/internal';
import type { LinkRule } from '../../transport/link-faults.ts';

const MAX_RULES = 256;
const MAX_DELAY_MS = 60_000;

/** Parses the link fault rules of a request. Throws `InvalidLinks` if any rule is invalid, so that none is applied. */
export function parseLinkRules(json: string, peers: readonly string[]): LinkRule[] {
  let value: unknown;
  try {
    value = JSON.parse(json);
  } catch (cause) {
    throw new PolderError('InvalidLinks', 'the body is not JSON: send an array of link rules', { cause });
  }
  if (!Array.isArray(value) || value.length > MAX_RULES) {
    throw new PolderError('InvalidLinks', `send an array of at most ${MAX_RULES} link rules`);
  }
  return value.map((rule: unknown, position) => parseRule(rule, position, peers));
}

function parseRule(value: unknown, position: number, peers: readonly string[]): LinkRule {
  const reject = (reason: string): never => {
    throw new PolderError('InvalidLinks', `rule ${position}: ${reason}`);
  };
  if (typeof value !== 'object' || value === null) return reject('must be an object');
  const { peer, direction, mode, delayMs, dropRate, lie } = value as Record<string, unknown>;
  if (typeof peer !== 'string' || (peer !== '*' && !peers.includes(peer))) {
    return reject(`peer must be '*' or one of ${peers.join(', ')}`);
  }
  if (direction !== 'in' && direction !== 'out' && direction !== 'both') {
    return reject('direction must be in, out or both');
  }
  switch (mode) {
    case 'block':
    case 'break':
    case 'clear':
      return { peer, direction, mode };
    case 'delay':
      if (typeof delayMs !== 'number' || !(delayMs >= 0 && delayMs <= MAX_DELAY_MS)) {
        return reject(`delayMs must be between 0 and ${MAX_DELAY_MS}`);
      }
      return { peer, direction, mode, delayMs };
    case 'drop':
      if (typeof dropRate !== 'number' || !(dropRate >= 0 && dropRate <= 1)) {
        return reject('dropRate must be between 0 and 1');
      }
      return { peer, direction, mode, dropRate };
    case 'lie': {
      const fault = BYZANTINE_FAULTS.find((each) => each === lie);
      if (fault === undefined) return reject(`lie must be one of ${BYZANTINE_FAULTS.join(', ')}`);
      return { peer, direction, mode, lie: fault };
    }
    default:
      return reject('mode must be block, break, delay, drop, lie or clear');
  }
}
