/** The JSON gateway, through `fetch`. */
import { drawText, type Features, fill, inParallel, type Trial } from './feature.ts';

const encode = (text: string): string => Buffer.from(text).toString('base64');

async function post({ address }: Trial, path: string, body: object): Promise<void> {
  const response = await fetch(`http://${address}${path}`, { method: 'POST', body: JSON.stringify(body) });
  const text = await response.text();
  if (!response.ok) throw new Error(`${path} answered ${response.status}: ${text}`);
}

function put(trial: Trial, value: string): Promise<void> {
  return post(trial, '/v3/kv/put', { key: encode(`${trial.name}/${trial.below(1e9)}`), value: encode(value) });
}

export const GATEWAY_FEATURES: Features = {
  put: {
    size: 30,
    unit: 'key',
    prepare: (trial) => () => inParallel(trial.size, 16, () => put(trial, drawText(trial))),
  },
  'put-large': {
    size: 100,
    unit: 'kB',
    prepare: (trial) => () => inParallel(10, 1, () => put(trial, drawText(trial).padEnd(100 * trial.size, '.'))),
  },
  range: {
    size: 500,
    unit: 'key',
    async prepare(trial) {
      const { prefix } = await fill(trial);
      return () => post(trial, '/v3/kv/range', { key: encode(prefix), range_end: encode(`${trial.name}0`) });
    },
  },
};
