import { documentationPages, readRepoFile } from '@polder/test-support/tree';
import { expect, test } from 'vitest';
import { replaceDiagrams } from '../../packages/lab/diagrams.ts';

const diagrams = documentationPages().flatMap((page) =>
  [...readRepoFile(page).matchAll(/^```mermaid\n.*?^```/gms)].map(([block]) => ({ page, block })),
);

test.each(diagrams)('a diagram of $page is drawn with all its labels, and loads nothing', ({ block }) => {
  let drawn = '';
  replaceDiagrams('page', block, (_, svg) => (drawn = svg));
  const label = block.includes('sequenceDiagram') ? /(?:(?<!accTitle): | as )(.+)/g : /["[|]([\w@][^"\]|\n]*)["\]|]/g;
  const labels = [...block.matchAll(label)].map(([, text = '']) => text);
  expect(labels).not.toEqual([]);
  expect(labels.filter((text) => !drawn.includes(`>${text}<`))).toEqual([]);
  expect(drawn).not.toContain('https:');
});
