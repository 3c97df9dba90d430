/**
 * The data model of a space-time diagram (Lamport 1978, figure 1): events (marks) on lanes, and the links between them.
 * Logs, histories and runs are all converted to this model. `chart-drawing.ts` renders a chart as text or SVG, and the
 * lab renders it on a canvas.
 */

/** What a mark means, which decides its colour. */
export type ChartTone = 'plain' | 'good' | 'bad' | 'unknown' | 'lead' | 'fault';

/** The timeline of one client or process. */
export interface ChartLane {
  readonly name: string;
  readonly type: 'client' | 'process';
}

/** An event on a lane. A chart's marks are sorted by `x`. */
export interface ChartMark {
  /**
   * The event's ID in the input file, or -1 if it has none. The ID is the same whichever part of the file is drawn.
   */
  readonly id: number;
  readonly lane: number;
  readonly x: number;
  /** The full description, shown as a tooltip. */
  readonly text: string;
  /** A short label for the diagram; may be empty. */
  readonly label: string;
  readonly tone: ChartTone;
}

/** A client operation. A chart's bars are sorted by `x`. */
export interface ChartBar {
  /** Indexes of its first and last mark. `to` is -1 if the operation never completed. */
  readonly from: number;
  readonly to: number;
  readonly lane: number;
  readonly x: number;
  readonly endX: number;
  readonly text: string;
  readonly outcome: 'ok' | 'fail' | 'info';
}

/** A message between processes, or between a client and a replica. A chart's arrows are sorted by `x`. */
export interface ChartArrow {
  /** Index of the mark at which the message was sent. */
  readonly from: number;
  /** Index of the mark at which the message arrived, or -1 if it was lost. */
  readonly to: number;
  readonly lane: number;
  readonly toLane: number;
  readonly x: number;
  readonly endX: number;
  readonly text: string;
  readonly type: 'message' | 'lost' | 'client';
}

/**
 * A period during which a process is in one state. `cut` means that the process cannot reach a majority. `alone` means
 * that the process is a leader isolated by a partition.
 */
export interface ChartSpan {
  readonly lane: number;
  readonly x: number;
  readonly endX: number;
  readonly type: 'leads' | 'alone' | 'down' | 'paused' | 'cut' | 'candidate' | 'fault';
}

/** Maps sampled positions on the x axis to real time. Both arrays are ascending. */
export interface ChartClock {
  readonly xs: readonly number[];
  readonly timesUs: readonly number[];
}

/** A chart is plain data so that saved pages can embed it. `x` is a position on the time axis, from 0 to `length`. */
export interface Chart {
  readonly lanes: readonly ChartLane[];
  readonly marks: readonly ChartMark[];
  readonly bars: readonly ChartBar[];
  readonly arrows: readonly ChartArrow[];
  readonly spans: readonly ChartSpan[];
  readonly length: number;
  /** Null if the input has no timestamps, only an order. */
  readonly clock: ChartClock | null;
}

/** Collects the parts of a chart in any order. */
export class ChartBuilder {
  readonly lanes: ChartLane[] = [];
  readonly spans: ChartSpan[] = [];
  readonly #marks: ChartMark[] = [];
  readonly #bars: ChartBar[] = [];
  readonly #arrows: ChartArrow[] = [];

  /** Returns the mark's index, to pass to `bar` and `arrow`. */
  mark(mark: ChartMark): number {
    return this.#marks.push(mark) - 1;
  }

  bar(from: number, to: number, endX: number, text: string, outcome: ChartBar['outcome']): void {
    const { lane, x } = this.#marks[from] as ChartMark;
    this.#bars.push({ from, to, lane, x, endX, text, outcome });
  }

  arrow(from: number, to: number, text: string, type: ChartArrow['type'] = 'message'): void {
    const [start, end] = [this.#marks[from] as ChartMark, this.#marks[to] as ChartMark];
    this.#arrows.push({ from, to, lane: start.lane, toLane: end.lane, x: start.x, endX: end.x, text, type });
  }

  /** Adds an arrow for a message that was lost. */
  lost(from: number, toLane: number, endX: number, text: string): void {
    const { lane, x } = this.#marks[from] as ChartMark;
    this.#arrows.push({ from, to: -1, lane, toLane, x, endX, text, type: 'lost' });
  }

  finish(length: number, clock: ChartClock | null): Chart {
    const order = this.#marks.map((_, i) => i).sort((a, b) => this.#markX(a) - this.#markX(b) || a - b);
    const sortedIndex = new Int32Array(order.length);
    for (const [position, i] of order.entries()) sortedIndex[i] = position;
    const reindex = <Item extends { readonly from: number; readonly to: number; readonly x: number }>(items: Item[]) =>
      items
        .map((item) => ({
          ...item,
          from: sortedIndex[item.from] as number,
          to: item.to < 0 ? -1 : (sortedIndex[item.to] as number),
        }))
        .sort((a, b) => a.x - b.x);
    return {
      lanes: this.lanes,
      marks: order.map((i) => this.#marks[i] as ChartMark),
      bars: reindex(this.#bars),
      arrows: reindex(this.#arrows),
      spans: this.spans,
      length,
      clock,
    };
  }

  #markX(mark: number): number {
    return (this.#marks[mark] as ChartMark).x;
  }
}
