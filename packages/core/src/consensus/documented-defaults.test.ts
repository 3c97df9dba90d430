import { tableRows } from '@polder/test-support/markdown';
import { readRepoFile } from '@polder/test-support/tree';
import { expect, test } from 'vitest';
import { DEFAULT_TIMING } from './timing.ts';

test.each(Object.entries(DEFAULT_TIMING))(
  'docs/reference/configuration.md has the default of timing.%s',
  (field, value) => {
    const [, , documented] =
      tableRows(readRepoFile('docs/reference/configuration.md')).find(([name]) => name === `\`${field}\``) ?? [];
    expect(documented).toBe(value.toLocaleString('en-US'));
  },
);
