import { expect, test } from 'vitest';
import { cronTimetable, findStoredDueMs } from './cron.ts';

test.each(['0 12 * * ? *', '0 12 ? * * *', '*/5 8-17 ? * 2 *', '? 12 * * *'])(
  'the pattern %s is refused',
  (pattern) => {
    expect(() => cronTimetable(pattern)).toThrow('If the last field is a year, remove it');
  },
);

test.each(['0 12 * * ?', '0 12 ? * MON', '0 0 12 * * ?', '0 0 12 ? * MON *', '@daily'])('%s is accepted', (pattern) => {
  expect(() => cronTimetable(pattern)).not.toThrow();
});

test.each(['BST', 'ist', 'CST', 'PST', 'AST'])('the abbreviation %s is refused', (zone) => {
  expect(() => cronTimetable('0 9 * * *', zone)).toThrow('Use an IANA name');
});

test.each(['utc', 'GMT', 'CET', 'EST', 'EST5EDT', 'GB', 'Japan', 'Etc/GMT+5'])('the zone %s is accepted', (zone) => {
  expect(() => cronTimetable('0 9 * * *', zone)).not.toThrow();
});

test('a stored definition that is refused now still tells when it was due', () => {
  expect(findStoredDueMs('0 12 * * ? * UTC', 0)).toBe(12 * 60_000);
});
