import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { operation, sequentialOperations } from '../../../../test/verification/checkers/drawing/operations.ts';
import { displayWidth } from './describe.ts';
import type { HistoryDrawing } from './history-drawing.ts';
import { drawText } from './text.ts';

const staleRead = operation(1, 'read', 1, 8, 9);

const STALE_READ: HistoryDrawing = {
  operations: [
    operation(0, 'write', 1, 0, 2),
    operation(1, 'read', null, 1, 3),
    operation(2, 'write', 2, 4, 6),
    operation(0, 'cas', [1, 3], 5, 7, { outcome: 'fail' }),
    staleRead,
  ],
  violation: {
    operation: staleRead,
    sentence: 'Process 1 read 1, but the write of 2 had been acknowledged before that began.',
  },
};

const VANISHING_WRITE: HistoryDrawing = {
  operations: [
    operation(0, 'write', 'paid', 0, 1, { key: 'order' }),
    operation(1, 'write', 'shipped', 2, Number.POSITIVE_INFINITY, { key: 'order' }),
    operation(2, 'read', 'shipped', 4, 5, { key: 'order' }),
    operation(12, 'read', 'paid', 6, 7, { key: 'order' }),
  ],
  timesUs: [0, 1_200, 9_000, 40_000, 52_000, 53_100, 1_250_000, 1_251_000],
  faults: [
    { label: 'partition {1,2}|{3}', fromUs: 8_000, toUs: 45_000, members: [1, 2, 3], kind: 'partitioned' },
    { label: 'crash m2', fromUs: 30_000, toUs: 30_000, members: [2], kind: 'down' },
    { label: 'loss 5 %', fromUs: 60_000, toUs: null, members: [], kind: 'network' },
  ],
  leaders: [{ member: 3, term: 2, fromUs: 46_000, toUs: null }],
  violation: {
    operation: operation(12, 'read', 'paid', 6, 7, { key: 'order' }),
    sentence: 'Process 12 read paid after shipped had been read.',
    longestOrder: [
      operation(0, 'write', 'paid', 0, 1, { key: 'order' }),
      operation(1, 'write', 'shipped', 2, Number.POSITIVE_INFINITY, { key: 'order' }),
    ],
  },
  notes: ['Replay: polder hunt --seed 7'],
};

describe('drawText', () => {
  it('draws a bar per operation, and marks the one that cannot be linearized', () => {
    expect(drawText(STALE_READ)).toMatchInlineSnapshot(`
      "                       time ───────────────────────────────────────────────────▸
        p0 write x 1         ├───────────┤
        p1 read x → nothing        ├────────────┤
        p2 write x 2                                  ├───────────┤
        p0 cas x 1→3 failed                                 ├────────────╳
      → p1 read x → 1                                                          ╞═════╡
          Process 1 read 1, but the write of 2 had been acknowledged before that
          began.
      "
    `);
  });

  it('shows faults, leaders, unknown outcomes, times, the longest legal order and notes', () => {
    expect(drawText(VANISHING_WRITE)).toMatchInlineSnapshot(`
      "  m3 leads, term 2                                        ┣━━━━━━━━━━━━━━━━━━━━▸
        partition {1,2}|{3}                       ┣━━━━━━━━━━┫
        crash m2                                         ◆
        loss 5 %                                                           ┣━━━━━━━━━▸
                                           0 ─────────────────────────────────▸ 1.25 s
        p0  write order paid               ├───┤
        p1  write order shipped ? unknown             ├╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌▸
        p2  read order → shipped                                    ├──┤
      → p12 read order → paid                                                 ╞═══╡
          Process 12 read paid after shipped had been read.

        Longest legal order, 2 operations: write order paid (p0), write order shipped
        ? unknown (p1).
        Replay: polder hunt --seed 7
      "
    `);
  });

  it('can be drawn in ASCII only, at any width', () => {
    const text = drawText({ ...VANISHING_WRITE, ascii: true, widthColumns: 60 });
    expect(text).toMatchInlineSnapshot(`
      "  m3 leads, term 2                          <###############
        partition {1,2}|{3}             <#######>
        crash m2                             *
        loss 5 %                                          <#######
                                   0 ---------------------> 1.25 s
        p0  write order paid       |--|
        p1  write orde~ ? unknown          |.....................>
        p2  read order -> shipped                    |-|
      > p12 read order -> paid                              [==]
          Process 12 read paid after shipped had been read.

        Longest legal order, 2 operations: write order paid (p0),
        write order shipped ? unknown (p1).
        Replay: polder hunt --seed 7
      "
    `);
    expect(text).toMatch(/^[\x20-\x7e\n]*$/);
  });

  it('draws a history without operations, and one without times', () => {
    expect(drawText({ operations: [] })).toBe('  no operations\n');
    expect(
      drawText({ operations: [operation(0, 'enqueue', 3, 0, 1), operation(0, 'dequeue', null, 2)] }),
    ).toMatchInlineSnapshot(`
      "                          time ────────────────────────────────────────────────▸
        p0 enqueue x 3          ├─────────────────┤
        p0 dequeue x ? unknown                                     ├╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌▸
      "
    `);
  });

  it('fits 30 operations into 80 columns without omitting any', () => {
    const lines = drawText({ operations: sequentialOperations(30, () => ({})) })
      .trimEnd()
      .split('\n');
    expect(lines).toHaveLength(31);
    expect(Math.max(...lines.map(displayWidth))).toBeLessThanOrEqual(80);
  });

  it('never exceeds widthColumns and draws one line per operation, for any keys and values', async () => {
    const arbitraryValue = fc.oneof(fc.string({ unit: 'grapheme' }), fc.jsonValue());
    await fc.assert(
      fc.property(fc.array(fc.tuple(fc.string({ unit: 'binary' }), arbitraryValue), { maxLength: 20 }), (pairs) => {
        const operations = sequentialOperations(pairs.length, (i) => ({
          key: pairs[i]?.[0] ?? '',
          value: pairs[i]?.[1],
        }));
        const text = drawText({ operations, widthColumns: 60 });
        expect(Math.max(...text.split('\n').map(displayWidth))).toBeLessThanOrEqual(60);
        expect(text.split('\n')).toHaveLength(2 + operations.length);
        expect(text.replaceAll('\n', '')).not.toMatch(/\p{C}/u);
      }),
    );
  });

  it('escapes control and bidi characters', () => {
    const text = drawText({ operations: [operation(0, 'write', '\u202ea\n', 0, 1, { key: '__proto__' })] });
    expect(text).toContain('write __proto__ "\\u{202e}a\\n"');
  });

  it('aligns wide and combining characters', () => {
    const keys = ['abcd', '日本', 'e\u0301xyz'];
    const operations = keys.map((key, i) => operation(i, 'write', 1, 2 * i, 2 * i + 1, { key }));
    expect(drawText({ operations, widthColumns: 50 })).toMatchInlineSnapshot(`
      "                   time ─────────────────────────▸
        p0 write abcd 1  ├─────┤
        p1 write 日本 1              ├─────┤
        p2 write éxyz 1                          ├─────┤
      "
    `);
  });

  it('marks a truncated value, in ASCII mode too', () => {
    const text = drawText({ operations: [operation(0, 'write', 'a'.repeat(40), 0, 1)], ascii: true });
    expect(text).toContain(`write x ${'a'.repeat(17)}~`);
  });

  it('is deterministic', () => {
    expect(drawText(structuredClone(VANISHING_WRITE))).toBe(drawText(VANISHING_WRITE));
  });
});

describe('drawText with a long history', () => {
  const staleRead = operation(0, 'read', 'old', 400, 401);
  const sentence = 'Nobody can have read that.';

  it('shows only the violating read if the limit is one operation', () => {
    const operations = [...sequentialOperations(200, () => ({ value: 'old' })), staleRead];
    const text = drawText({ operations, violation: { operation: staleRead, sentence }, maxOperations: 1 });
    expect(text).toContain('200 operations left out');
    expect(text).not.toContain('write x');
  });

  it('keeps the violating read, its predecessors and the observed write, and counts the omitted operations', () => {
    const operations = [...sequentialOperations(200, (i) => ({ value: i === 17 ? 'old' : i })), staleRead];
    const text = drawText({ operations, violation: { operation: staleRead, sentence }, maxOperations: 5 });
    expect(text).toMatchInlineSnapshot(`
      "                   time ───────────────────────────────────────────────────────▸
        ⋮ 17 operations left out
        p2 write x old   ├──────┤
        ⋮ 179 operations left out
        p2 write x 197                ├──────┤
        p0 write x 198                              ├─────┤
        p1 write x 199                                           ├──────┤
      → p0 read x → old                                                       ╞══════╡
          Nobody can have read that.
      "
    `);
  });

  it('omits operations on other keys first', () => {
    const operations = [...sequentialOperations(200, (i) => ({ key: i % 50 === 0 ? 'x' : 'y' })), staleRead];
    const text = drawText({ operations, violation: { operation: staleRead, sentence }, maxOperations: 10 });
    expect(text).not.toContain(' y ');
    expect(text).toContain('196 operations on other keys left out.');
    expect(text).not.toContain('⋮');
  });

  it('shows the first and last operations if there is no violation', () => {
    const text = drawText({ operations: sequentialOperations(200, () => ({})), maxOperations: 6 });
    expect(text.match(/write x \d+|⋮ .*/g)).toEqual([
      ...[
        'write x 0',
        'write x 1',
        'write x 2',
        '⋮ 194 operations left out',
        'write x 197',
        'write x 198',
        'write x 199',
      ],
    ]);
  });

  it('omits faults that ended before the drawn window, and counts them', () => {
    const operations = [...sequentialOperations(200, () => ({})), staleRead];
    const timesUs = Array.from({ length: 402 }, (_, i) => i * 1_000);
    const span = (label: string, fromUs: number, toUs: number | null) =>
      ({ label, fromUs, toUs, members: [1], kind: 'paused' }) as const;
    const faults = [span('pause early', 10_000, 20_000), span('pause late', 50_000, null)];
    const drawing = { operations, timesUs, faults, violation: { operation: staleRead, sentence }, maxOperations: 8 };
    expect(drawText(drawing)).toContain('pause late');
    expect(drawText(drawing)).not.toContain('pause early');
    expect(drawText(drawing)).toContain('1 fault outside this picture left out.');
  });
});
