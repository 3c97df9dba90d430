/**
 * Checks that the simulator's reference pages list every protocol and every option, and that the documented defaults
 * match the source.
 */

import { SEARCHES } from '@polder/core/protocols/internal';
import * as simulation from '@polder/core/simulation';
import { readRepoFile } from '@polder/test-support/tree';
import * as testing from '@polder/testing';
import { expect, test } from 'vitest';

const VERIFICATION = 'packages/core/src/verification';
const TESTING = 'packages/testing/src';

/** The source file of each interface from which options are inherited. */
const BASE_INTERFACE_FILES: Readonly<Record<string, string>> = {
  LoadOptions: `${TESTING}/node/modules/application.ts`,
  SearchOptions: `${TESTING}/runner/simulate.ts`,
};

/** Returns the fields of an interface, each with the value after "Default:" in its comment. */
function parseOptions(file: string, name: string): [option: string, defaultValue: string | undefined][] {
  const [, head = '', body = ''] =
    new RegExp(`^(?:export )?interface ${name}\\b(.*)\n([^]*?)^}`, 'm').exec(readRepoFile(file)) ?? [];
  const inheritedOptions = Object.entries(BASE_INTERFACE_FILES).flatMap(([base, path]) =>
    head.includes(base) ? parseOptions(path, base) : [],
  );
  const fields = [...body.matchAll(/([^]*?)^ {2}readonly (\w+)/gm)];
  const ownOptions = fields.map(([, comment = '', option = '']): [string, string | undefined] => [
    option,
    /Default: (\d(?:[\d,]*\d)?(?: m?s\b)?|`[\w-]+`|false)/.exec(comment)?.[1]?.replaceAll('`', ''),
  ]);
  return [...inheritedOptions, ...ownOptions];
}

/** Returns the defaults in the first option table under `heading`, keyed by option name. */
function parseTable(page: string, heading: string): Map<string, string> {
  const [, section = ''] = readRepoFile(`docs/${page}.md`).split(`# ${heading}\n`);
  const [, table = ''] = section.split('| default |');
  const rows = (table.split('\n\n')[0] ?? '').split('\n').map((row) => row.split('|'));
  return new Map(
    rows.flatMap(([, names = '', defaultCell = '']) =>
      [...names.matchAll(/`(\w+)[^`]*`/g)].map(
        ([, name = '']) => [name, defaultCell.trim().replaceAll('`', '')] as const,
      ),
    ),
  );
}

test.each([
  ['ScenarioOptions', `${VERIFICATION}/simulation/search/spec.ts`, 'reference/scenarios', 'Options of a scenario'],
  ['SimulateOptions', `${TESTING}/runner/simulate.ts`, 'reference/scenarios', 'Run a scenario'],
  ['ExplorationBounds', `${VERIFICATION}/explore/exploration.ts`, 'reference/scenarios', 'Bounded model checking'],
  ['ProgramOptions', `${TESTING}/node/program.ts`, 'reference/node-programs', 'Options'],
  ['PostgresOptions', `${TESTING}/databases/postgres/postgres.ts`, 'guides/testing-with-databases', 'PostgreSQL'],
  ['RedisOptions', `${TESTING}/databases/redis/redis.ts`, 'guides/testing-with-databases', 'Redis'],
])('the manual lists %s with their defaults', (name, file, page, heading) => {
  const options = parseOptions(file, name);
  const table = parseTable(page, heading);
  expect(options).not.toEqual([]);
  expect([...table.keys()].toSorted()).toEqual(options.map(([option]) => option).toSorted());
  const optionsWithDefaults = options.filter(([, defaultValue]) => defaultValue !== undefined);
  expect(optionsWithDefaults.map(([option]) => [option, table.get(option)])).toEqual(optionsWithDefaults);
});

test("the simulator's README has every value of --protocol", () => {
  const [, table = ''] = readRepoFile(`${VERIFICATION}/simulation/README.md`).split('| `--protocol` |');
  const listedProtocols = [...(table.split('\n\n')[0] ?? '').matchAll(/`([\w-]+)`/g)].map(([, name = '']) => name);
  expect(listedProtocols.toSorted()).toEqual(Object.keys(SEARCHES).toSorted());
});

test.each([
  'guides/testing-a-service',
  'guides/testing-a-protocol',
  'reference/scenarios',
  'reference/node-programs',
  'guides/testing-with-databases',
])('every simulator function shown in docs/%s.md is exported by @polder/testing', (page) => {
  const [pageText = ''] = readRepoFile(`docs/${page}.md`).split("## Polder's own protocols");
  const calledNames = [...pageText.matchAll(/(?<![\w.])(\w+)(?:\.\w+)?\(/g)].map(([, name = '']) => name);
  expect(calledNames.filter((name) => name in simulation && !(name in testing))).toEqual([]);
  expect(pageText).not.toContain("from '@polder/core");
});
