/**
 * Generates the README of the zoo, the catalogue of injected bugs (run `npm run commands`). Seeds and violations are
 * copied from the current README. To use new results instead, update MEASURED_ON and run:
 *
 *   npx polder zoo --json > zoo.json
 *   POLDER_ZOO=zoo.json npm run commands
 *
 * The seeds of client bugs are entered by hand, and checked by `hunt.long.test.ts` and each `search.long.test.ts`.
 */

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { BUGS } from '@polder/core/protocols/internal';
import { formatTable } from '@polder/test-support/markdown';
import { extractTestTitles, listRepositoryPaths, mentionsId, readRepoFile, root } from '@polder/test-support/tree';
import { expect, test } from 'vitest';
import { PITFALLS } from '../../../../test/repository/pitfalls.ts';
import { RECIPE_BUGS } from './bugs.ts';
import { LASTING_BUGS } from './lasting/bugs.ts';
import { QUEUE_BUGS } from './queue/bugs.ts';

const PAGE = 'packages/core/src/verification/protocols/zoo/README.md';
const MEASURED_ON = '2027-01-02';
/** The README's label for each way of catching a bug. */
const DETECTION_LABELS = { general: 'general', directed: 'directed', seed: 'example system' };
const allRuleIds = PITFALLS.flatMap(({ rules }) => Object.keys(rules));

interface Result {
  readonly id: string;
  readonly seedsToDetection: number;
  readonly rule: string;
}

/**
 * Maps each bug to the number of seeds needed to detect it, and the invariant that it violates. Results in the
 * POLDER_ZOO file override those in the current README.
 */
function loadResults(): Map<string, string[]> {
  const file = process.env['POLDER_ZOO'];
  const readmeRows = [...readRepoFile(PAGE).matchAll(/^\| `([\w-]+)` \|.*\| (\d+) \| ([^|]+) \|$/gm)];
  const { bugs } = file === undefined ? { bugs: [] } : (JSON.parse(readFileSync(file, 'utf8')) as { bugs: Result[] });
  return new Map([
    ...readmeRows.map(([, id = '', ...cells]): [string, string[]] => [id, cells]),
    ...bugs.map((bug): [string, string[]] => [bug.id, [`${bug.seedsToDetection}`, bug.rule]]),
  ]);
}

function buildRows(): string[][] {
  const results = loadResults();
  const row = ({ id, description }: { id: string; description: string }, caughtBy: string): string[] => {
    expect(results.has(id), `${id} has no result: run the zoo as described at the top of this file`).toBe(true);
    return [`\`${id}\``, description, caughtBy, ...(results.get(id) ?? [])];
  };
  const rowsForRule = (rule?: string) =>
    BUGS.filter(({ pitfalls }) => pitfalls[0] === rule).map((bug) =>
      row({ id: bug.id, description: bug.breaks }, DETECTION_LABELS[bug.caughtBy.type]),
    );
  return [
    ...PITFALLS.flatMap(({ title, rules }) => [
      [`**${title}**`],
      ...Object.entries(rules).flatMap(([id, rule]) => [[`**${id}**`, rule], ...rowsForRule(id)]),
    ]),
    ['**Bugs without a rule**'],
    ...rowsForRule(undefined),
    ['**Bugs of clients**'],
    ...[...RECIPE_BUGS, ...LASTING_BUGS].map((bug) => row(bug, DETECTION_LABELS.general)),
    ['**Bugs of the job queue**'],
    ...QUEUE_BUGS.map((bug) => row(bug, DETECTION_LABELS.general)),
  ];
}

test('each family’s rules are numbered consecutively, and bugs refer only to existing rules', () => {
  for (const ruleIds of PITFALLS.map(({ rules }) => Object.keys(rules))) {
    expect(ruleIds).toEqual(ruleIds.map((_, index) => `${ruleIds[0]?.[0]}${index + 1}`));
  }
  expect(BUGS.flatMap(({ pitfalls }) => pitfalls).filter((id) => !allRuleIds.includes(id))).toEqual([]);
});

test.each(PITFALLS)('each rule of $title appears in a test title', ({ testFolders, rules }) => {
  const files = listRepositoryPaths().filter(
    (path) => path.endsWith('.test.ts') && testFolders.some((directory) => path.startsWith(`${directory}/`)),
  );
  const testTitles = files.flatMap((path) => extractTestTitles(readRepoFile(path)));
  expect(Object.keys(rules).filter((id) => !testTitles.some((title) => mentionsId(title, id)))).toEqual([]);
});

test(`${PAGE} has every rule and every injected bug (if not, run: npm run commands)`, async () => {
  const count = (type: keyof typeof DETECTION_LABELS) => BUGS.filter(({ caughtBy }) => caughtBy.type === type).length;
  const productionBugCount = BUGS.length - count('seed');
  const share = `${Math.round((100 * count('general')) / productionBugCount)} %`;
  const page = `# The zoo: rules and injected bugs

The zoo holds ${BUGS.length} injected bugs in Raft, Multi-Paxos, PBFT, the log, the store and the registers. \`polder zoo\` switches each one on in a
simulated cluster, and runs seeds until a guarantee breaks. Catching known bugs makes a clean run more credible.

\`\`\`
npx polder zoo                                # all: about 5 minutes on two cores
npx polder zoo --bug r1-commits-by-counting   # one bug, with a report of the run that catches it
npx polder zoo --trials 5                     # with other seeds; gives medians
\`\`\`

All ${BUGS.length} are caught:

| caught by | bugs | meaning |
|---|---|---|
| general | ${count('general')} | The search of \`polder hunt\`, which is the same for all bugs of a protocol, finds it within 1,000 seeds |
| directed | ${count('directed')} | Random search seldom finds it, so a schedule was written for it. \`polder zoo --bug\` prints the reason |
| example system | ${count('seed')} | It is in a small example store or a small example Raft, not in the code of real members |

So the general searches catch ${share} of the ${productionBugCount} bugs in the code of real members. **The searches were tuned on these bugs**, so this
figure does not say how many unknown bugs they would find. For Raft and Multi-Paxos the zoo runs version 1 of the search, which generates no large values,
disk stalls or repairs.

Two bugs are not in the zoo, because no schedule is known in which they do harm: counting a late durability notification for an entry that was
replaced (R19; disk writes finish in order), and counting an acknowledgement from an earlier term.

The ${RECIPE_BUGS.length + LASTING_BUGS.length} client bugs are counted separately. They are in programs that use \`@polder/client\`, or in a modified client.
Most have occurred in real client libraries. \`npm run hunt:client\` runs \`polder hunt\` on the client's scenarios:

\`\`\`
POLDER_BUG=client-lock-without-held npm run hunt:client -- --seeds 1000
\`\`\`

The ${QUEUE_BUGS.length} bugs of the job queue are also counted separately. They cover the invariants of [its specification](../../../../../client/src/queue/SPEC.md), except Q13 and Q22. No
search counts watch events or runs an earlier release, so other tests check those two. The queue's
search uses its public API, with 1 to 20 workers and a model of what each application can observe. Each seed has a backlog, a fault phase and a
quiet phase, in which liveness and fairness are checked, and enables a random subset of the features and faults. Seeds lower than those in the tables may violate other
invariants. Any change to the queue's code changes which seeds fail.

\`\`\`
npm run hunt:client -- --export queue --seeds 1000   # without injected bugs
npm run hunt:client -- --export workflows            # waits, messages, children, rounds and cancellations
POLDER_BUG=client-lost-job-is-finished npm run hunt:client -- --seeds 1000
\`\`\`

## Rules and bugs

Each rule is followed by the bugs that break it. For each rule there is a test with its id in the title, and comments in the code say
"zoo rule R1". *Seeds* is how many were tried, from seed 1 (${MEASURED_ON}); other seeds give other numbers. \`npm run commands\` generates this
page from [the rules](../../../../../../test/repository/pitfalls.ts) and the bugs.

${formatTable(['id', 'the rule, or what the broken code does', 'caught by', 'seeds', 'broken guarantee'], buildRows())}
`;
  await expect(page).toMatchFileSnapshot(join(root, PAGE));
});
