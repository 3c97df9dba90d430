import type { ProgramOptions } from '@polder/testing';
import { directWorkload } from '@polder/testing';

export const env = () => ({ NETWORK: '10.0.0.', DATABASE_URL: 'postgres://postgres@db/postgres' });

export const jobWorkload = directWorkload('jobs', 'none', ({ fresh }) => ({
  f: 'add',
  key: `job-${fresh()}`,
  value: null,
}));

export const addJob: ProgramOptions['operation'] = async ({ key }, { fetch, member }) => {
  const response = await fetch(`http://10.0.0.${member}:23348/${key}`);
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return null;
};
