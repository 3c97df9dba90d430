/**
 * Checks that the manually maintained option tables list every option, and that each default matches the option's doc
 * comment.
 */

import { readRepoFile } from '@polder/test-support/tree';
import { expect, test } from 'vitest';

/**
 * Each entry maps a table in the docs to the type that declares its options. A table is identified by its page and its
 * first column header.
 */
const TABLES: readonly (readonly [page: string, head: string, source: string, declaration: string, prefix?: string])[] =
  [
    ['guides/store', 'option of `connect`', 'client/src/transport/remote/connect-options', 'ConnectOptions'],
    ['guides/queues', 'option of `add`', 'client/src/store/queue-types', 'AddOptions'],
    ['guides/queues', 'option of `work`', 'client/src/store/queue-types', 'WorkOptions'],
    ['guides/sessions', 'option of `RegisterStore`', 'client/src/express-session/index', 'RegisterStoreOptions'],
    ['operations/queue-page', 'option of `queuePage`', 'client/src/queue-page/page', 'QueuePageOptions'],
    ['reference/embedding', 'option', 'server/src/host/options', 'EmbeddedOptions'],
    ['reference/embedding', 'option', 'server/src/embed/state-machine/replicated', 'MachineOptions'],
    ['reference/embedding', 'option', 'server/src/embed/state-machine/replicated', 'ReplicatedOptions'],
    ['reference/embedding', 'option', 'server/src/embed/state-machine/replicated', 'SnapshotOptions', 'snapshots.'],
  ];

/** Returns the documented default of each option in a table. Nested options may have one row per field. */
function parseDefaults(page: string, columnHeader: string): Map<string, string> {
  const [, table = ''] = readRepoFile(`docs/${page}.md`).split(`\n| ${columnHeader} | default |`);
  const rows = (table.split('\n\n')[0] ?? '').split('\n').map((row) => row.split('|'));
  return new Map(
    rows.flatMap(([, names = '', defaultCell = '']) =>
      [...names.matchAll(/`((\w+)[\w.]*)`/g)].flatMap(([, name = '', parentOption = '']) => [
        [name, defaultCell] as const,
        [parentOption, defaultCell] as const,
      ]),
    ),
  );
}

/** Extracts the numbers and literals from a default. The table and the doc comment must agree on these. */
function extractValues(description: string): string[] {
  const values = description.matchAll(/(?<=^["`])[\w:]+|\d+(?:,\d{3})*(?: MiB| s\b)?|\b(?:true|false|off)\b/g);
  return [...values].map(([value]) => value);
}

test.each(TABLES)('docs/%s.md, "%s", agrees with %s, %s', (page, columnHeader, source, declaration, prefix = '') => {
  const pattern = new RegExp(`^export (?:interface|type) ${declaration}\\b.*?\\{\\n(.*?)^ {0,2}\\};?$`, 'ms');
  const [, body = ''] = pattern.exec(readRepoFile(`packages/${source}.ts`)) ?? [];
  const options = [...body.matchAll(/(?:\/\*\*((?:(?!\*\/).)*)\*\/\s*)?^ +readonly (\w+)/gms)];
  const documentedDefaults = parseDefaults(page, columnHeader);
  expect(options.length).toBeGreaterThan(2);
  for (const [, comment = '', name = ''] of options) {
    expect([...documentedDefaults.keys()]).toContain(prefix + name);
    const [, declaredDefault = ''] = comment.replace(/\s*\n\s*\*?\s*/g, ' ').split('Default: ');
    for (const value of extractValues(declaredDefault))
      expect(documentedDefaults.get(prefix + name)?.split(/[`;]|, | (?!MiB|s\b)/), name).toContain(value);
  }
});
