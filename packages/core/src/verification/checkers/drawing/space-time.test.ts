import { describe, expect, it } from 'vitest';
import { displayWidth } from './describe.ts';
import { type DrawnMessage, drawSpaceTimeText, type MemberChange, type SpaceTimeDrawing } from './space-time.ts';

const message = (from: number, to: number, sentUs: number, receivedUs: number | null, label: string): DrawnMessage => {
  return { from, to, sentUs, receivedUs, label };
};
const change = (member: number, atUs: number, state: MemberChange['state'], label: string): MemberChange => {
  return { member, atUs, state, label };
};

const ELECTION: SpaceTimeDrawing = {
  members: [1, 2, 3],
  messages: [
    message(1, 2, 1_000, 1_400, 'append 1, term 1'),
    message(1, 3, 1_000, null, 'append 1, term 1'),
    message(2, 1, 1_500, 2_100, 'appended'),
    message(2, 1, 150_000, null, 'vote? term 2'),
    message(2, 3, 150_000, 150_500, 'vote? term 2'),
    message(3, 2, 150_600, 151_000, 'vote yes'),
  ],
  changes: [
    change(1, 0, 'leader', 'leads, term 1'),
    change(1, 2_000, 'down', 'crashes'),
    change(3, 3_000, 'paused', 'is paused'),
    change(3, 9_000, 'follower', 'goes on'),
    change(2, 150_000, 'candidate', 'is a candidate, term 2'),
    change(2, 151_000, 'leader', 'leads, term 2'),
  ],
};

describe('drawSpaceTimeText', () => {
  it('lists state changes, lost messages and arrivals (with latency) in time order', () => {
    expect(drawSpaceTimeText(ELECTION)).toMatchInlineSnapshot(`
      "          m1        m2        m3
      0         ║         │         │    m1 leads, term 1
      1 ms      ║─────────╳         │    append 1, term 1, lost
      1.4 ms    ║────────▶│         │    append 1, term 1 (400 µs)
      2 ms                │         │    m1 crashes
      2.1 ms     ◀────────│         │    appended (600 µs)
      3 ms                │         ·    m3 is paused
      9 ms                │         │    m3 goes on
      150 ms              ┊         │    m2 is a candidate, term 2
      150 ms         ╳────┊         │    vote? term 2, lost
      150.5 ms            ┊────────▶│    vote? term 2 (500 µs)
      151 ms              ┊◀────────│    vote yes (400 µs)
      151 ms              ║         │    m2 leads, term 2
      "
    `);
  });

  it('fits a narrow ASCII-only terminal, and replaces the earliest rows with a count', () => {
    const text = drawSpaceTimeText({ ...ELECTION, widthColumns: 44, ascii: true, maxMoments: 5 });
    expect(text).toMatchInlineSnapshot(`
      "          m1     m2     m3
                : 7 earlier lines left out
      150 ms           :      |    m2 is a candid~
      150 ms        x--:      |    vote? term 2, ~
      150.5 ms         :----->|    vote? term 2 (~
      151 ms           :<-----|    vote yes (400 ~
      151 ms           #      |    m2 leads, term~
      "
    `);
    expect(text).toMatch(/^[\x20-\x7e\n]*$/);
    expect(Math.max(...text.split('\n').map(displayWidth))).toBeLessThanOrEqual(44);
  });

  it('orders simultaneous events: arrival, then state change, then send', () => {
    const lines = drawSpaceTimeText(ELECTION).split('\n');
    const findLine = (words: string): number => lines.findIndex((line) => line.includes(words));
    expect(findLine('vote yes')).toBeLessThan(findLine('m2 leads, term 2'));
    expect(findLine('m2 is a candidate')).toBeLessThan(findLine('vote? term 2, lost'));
  });
});
