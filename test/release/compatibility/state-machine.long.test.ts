import { join } from 'node:path';
import { restoreReplicated } from '@polder/server';
import { temporaryDirectory } from '@polder/test-support/directories';
import { casesOf, readExpected, unpackPart } from '@polder/test-support/release-archives';
import { expect, test } from 'vitest';
import {
  createCommand,
  createJournal,
  type MachineName,
  NAMES,
  startMachine,
  startSingleLedger,
} from './embedded-clusters.ts';
import { decodeState, type ExpectedMachine, type ExpectedSkip, encodeState } from './expected.ts';
import { PATIENT } from './members.ts';

const machineOf = (part: string) => part.replace(/[.-].*/, '') as MachineName;

/** Checks the state at every member. Then changes it, and checks that a new snapshot survives a restart. */
async function expectState(machine: MachineName, directory: string, { state }: ExpectedMachine): Promise<void> {
  let expected: unknown = decodeState(state);
  for (const number of [1, 2]) {
    await using members = await startMachine(machine, directory);
    const readState = async (member = members[0]) => decodeState(await member.read(encodeState, PATIENT));
    for (const member of members) expect(await readState(member), member.name).toStrictEqual(expected);
    await members[0].propose(createCommand(machine, number), PATIENT);
    const changed = await readState();
    expect(changed).not.toStrictEqual(expected);
    expected = changed;
    await members[0].snapshot(PATIENT);
  }
}

test.concurrent.each(casesOf('ledger', 'journal', 'journal-killed', 'inventory'))(
  'the state machine $part of $commit keeps its state, and accepts new commands',
  ({ commit, part }) => expectState(machineOf(part), unpackPart(commit, part), readExpected(commit, part)),
);

test.concurrent.each(casesOf('ledger.backup', 'journal.backup', 'inventory.backup'))(
  '$part of $commit restores the state into a new cluster',
  async ({ commit, part }) => {
    const machine = machineOf(part);
    const directory = temporaryDirectory();
    const options = { file: unpackPart(commit, part), cluster: machine, stateName: machine };
    const onDisk = machine === 'journal' ? { stateMachine: createJournal } : {};
    for (const name of NAMES)
      await restoreReplicated({ ...options, ...onDisk, name, dataDirectory: join(directory, name) });
    await expectState(machine, directory, readExpected(commit, part));
  },
);

test.concurrent.each(casesOf('ledger-skipped'))(
  'a member of $commit that has skipped an entry starts only with that `skipEntries`',
  async ({ commit, part }) => {
    const { skipEntries, state } = readExpected<ExpectedSkip>(commit, part);
    const directory = unpackPart(commit, part);
    await expect(startSingleLedger(directory)).rejects.toMatchObject({ code: 'InvalidOptions' });
    await using member = await startSingleLedger(directory, skipEntries);
    expect(await member.read((entries) => entries, PATIENT)).toEqual(decodeState(state));
  },
);
