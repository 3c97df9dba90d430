import { readRepoFile } from '@polder/test-support/tree';
import { describe, expect, test } from 'vitest';
import {
  type CausalModel,
  checkCausal,
  checkConvergence,
  checkSequential,
  checkSessions,
  checkTransactions,
  type TransactionModel,
  type VersionedOperation,
} from './index.ts';
import { ANOMALIES } from './transactions/model.ts';

interface Example {
  readonly section: string;
  readonly name: string;
  /** The last word after the opening code fence. For causal consistency, it names the model. */
  readonly causalModel: string;
  readonly lines: readonly string[];
}

function parseExamples(): Example[] {
  const examples: Example[] = [];
  const [, catalogue = ''] = readRepoFile('docs/reference/anomalies.md').split('\n## Anomalies\n');
  const weakerModels = readRepoFile('packages/core/src/verification/checkers/README.md');
  for (const section of (catalogue + weakerModels).split(/^## /m).slice(1)) {
    for (const part of section.split(/^### /m).slice(1)) {
      const block = /```(\w+)( \w+)?\n([^`]*)```/.exec(part);
      for (const name of (part.split('\n')[0] ?? '').split(', ')) {
        const causalModel = (block?.[2] ?? block?.[1] ?? '').trim();
        examples.push({
          section: section.split('\n')[0] ?? '',
          name,
          causalModel,
          lines: (block?.[3] ?? '').trim().split('\n'),
        });
      }
    }
  }
  return examples;
}

function parseOperations(lines: readonly string[]): VersionedOperation[] {
  return lines.map((line, index) => {
    const match = /^(\d+) (ok|fail|info) (?:(\d+)-(\d+) )?(?:(\w+) (\w+) )?(.+?)(?: version (\d+))?$/.exec(line);
    expect(match, `"${line}" is an operation`).not.toBeNull();
    const [, process, outcome, from, to, f = 'txn', key = '', value = '', version] = match ?? [];
    const operation = {
      process: Number(process),
      f,
      key,
      value: JSON.parse(value) as unknown,
      outcome: outcome as 'ok',
      invokedAt: Number(from ?? 2 * index),
      completedAt: Number(to ?? 2 * index + 1),
    };
    return version === undefined ? operation : { ...operation, version: Number(version) };
  });
}

/** Returns the names of all anomalies that the section's checker finds. */
function findAnomalies({ section, name, causalModel }: Example, operations: readonly VersionedOperation[]): string[] {
  switch (section) {
    case 'Transactions': {
      const order = /-(process|realtime)$/.exec(name)?.[1];
      const models: Record<string, TransactionModel> = {
        process: 'strong-session-serializable',
        realtime: 'strict-serializable',
      };
      return Object.keys(checkTransactions(operations, { model: models[order ?? ''] ?? 'serializable' }).anomalies);
    }
    case 'Causal consistency':
      return checkCausal(operations, { model: causalModel as CausalModel }).violations.map(({ pattern }) => pattern);
    case 'Session guarantees':
      return checkSessions(operations).violations.flatMap(({ guarantees }) => guarantees);
    case 'Sequential consistency':
      return checkSequential(operations).violations.map(() => 'not sequential');
    default:
      return checkConvergence(operations).violations.map(() => 'divergence');
  }
}

describe('the anomalies in docs/reference/anomalies.md', () => {
  test('the page explains every transaction anomaly', () => {
    const names = parseExamples()
      .filter(({ section }) => section === 'Transactions')
      .map(({ name }) => name);
    expect(names.sort()).toEqual([...ANOMALIES].sort());
  });

  test.each(parseExamples().map((example) => [example.name, example] as const))(
    'the example for %s shows that anomaly, and every line is needed',
    (name, example) => {
      expect(findAnomalies(example, parseOperations(example.lines))).toContain(name);
      for (let omittedIndex = 0; omittedIndex < example.lines.length; omittedIndex++) {
        const anomaliesWithoutLine = findAnomalies(
          example,
          parseOperations(example.lines).filter((_, index) => index !== omittedIndex),
        );
        // Removing a write turns the reads of its value into thin-air reads, which is a different anomaly.
        const isDifferentAnomaly =
          anomaliesWithoutLine.some((each) => /thin-?air/i.test(each)) && !/thin-?air/i.test(name);
        if (!isDifferentAnomaly)
          expect(anomaliesWithoutLine, `without "${example.lines[omittedIndex]}"`).not.toContain(name);
      }
    },
  );
});
