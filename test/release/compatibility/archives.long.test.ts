import { readdirSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { archivePath, listParts, readArchive } from '@polder/test-support/release-archives';
import { FIRST_RELEASE, RELEASES } from '@polder/test-support/releases';
import { expect, test } from 'vitest';

test('each release has one archive, and there are no others', () => {
  const files = RELEASES.map(({ commit }) => basename(archivePath(commit)));
  expect(readdirSync(dirname(archivePath(FIRST_RELEASE.commit))).toSorted()).toEqual(files.toSorted());
});

test.each(RELEASES)('the archive of $commit has exactly the parts that the table lists', ({ commit }) => {
  const parts = [...readArchive(commit).keys()].map((path) => path.split('/')[0]);
  expect(new Set(parts)).toEqual(new Set(listParts(commit)));
});
