/** The hand-written tables of options name every option, with the default that its comment in the source has. */

import { text } from '@polder/test-support/tree';
import { expect, test } from 'vitest';

/** The page, the head of the table's first column, the source, its declarations, and what the table calls their options. */
const TABLES: readonly (readonly [page: string, head: string, source: string, declaration: string, prefix?: string])[] =
  [
    ['CLIENT', 'option of `connect`', 'client/src/transport/remote/connect-options', 'ConnectOptions'],
    ['QUEUES', 'option of `add`', 'client/src/store/types', 'AddOptions'],
    ['QUEUES', 'option of `work`', 'client/src/store/types', 'WorkOptions'],
    ['QUEUE-PAGE', 'option of `queuePage`', 'client/src/queue-page/page', 'QueuePageOptions'],
    ['EMBEDDING', 'option', 'server/src/host/options', 'EmbeddedOptions'],
    ['EMBEDDING', 'option', 'server/src/embed/state-machine/replicated', 'MachineOptions'],
    ['EMBEDDING', 'option', 'server/src/embed/state-machine/replicated', 'ReplicatedOptions'],
    ['EMBEDDING', 'option', 'server/src/embed/state-machine/replicated', 'SnapshotOptions', 'snapshots.'],
  ];

/** Returns the default of each option that the table names. An option with fields may have a row for each. */
function defaultsIn(page: string, head: string): Map<string, string> {
  const [, table = ''] = text(`docs/${page}.md`).split(`\n| ${head} | default |`);
  const rows = (table.split('\n\n')[0] ?? '').split('\n').map((row) => row.split('|'));
  return new Map(
    rows.flatMap(([, names = '', shown = '']) =>
      [...names.matchAll(/`((\w+)[\w.]*)`/g)].flatMap(([, name = '', outer = '']) => [
        [name, shown] as const,
        [outer, shown] as const,
      ]),
    ),
  );
}

/** The parts of a default that page and comment must share: numbers, and fixed values. */
function valuesIn(words: string): string[] {
  const values = words.matchAll(/\d+(?:,\d{3})*(?: MiB| s\b)?|\b(?:true|false|off)\b|(?<=^["`])\w+/g);
  return [...values].map(([value]) => value);
}

test.each(TABLES)('docs/%s.md, "%s", agrees with %s, %s', (page, head, source, declaration, prefix = '') => {
  const pattern = new RegExp(`^export (?:interface|type) ${declaration}\\b.*?\\{\\n(.*?)^ {0,2}\\};?$`, 'ms');
  const [, body = ''] = pattern.exec(text(`packages/${source}.ts`)) ?? [];
  const options = [...body.matchAll(/(?:\/\*\*((?:(?!\*\/).)*)\*\/\s*)?^ +readonly (\w+)/gms)];
  const shown = defaultsIn(page, head);
  expect(options.length).toBeGreaterThan(2);
  for (const [, comment = '', name = ''] of options) {
    expect([...shown.keys()]).toContain(prefix + name);
    const [, byDefault = ''] = comment.replace(/\s*\n\s*\*?\s*/g, ' ').split('Default: ');
    for (const value of valuesIn(byDefault))
      expect(shown.get(prefix + name)?.split(/[`;]|, | (?!MiB|s\b)/), name).toContain(value);
  }
});
