/**
 * A space-time diagram (Lamport 1978, figure 1) without pixels: moments on lanes, and what connects them. Logs,
 * histories and runs are all arranged as a chart. `chart-drawing.ts` draws it as text or SVG, and the lab on a canvas.
 */

/** What a mark means, which decides its colour. */
export type ChartTone = 'plain' | 'good' | 'bad' | 'unknown' | 'lead' | 'fault';

/** The line of a client or of a process. */
export interface ChartLane {
  readonly name: string;
  readonly type: 'client' | 'process';
}

/** Something that happened. The marks of a chart are in the order of `x`. */
export interface ChartMark {
  /** Names it in the whole file, whichever part is drawn. -1: nothing refers to it. */
  readonly id: number;
  readonly lane: number;
  readonly x: number;
  /** A sentence, for people who look closer. */
  readonly text: string;
  /** A few words for the diagram, or nothing. */
  readonly label: string;
  readonly tone: ChartTone;
}

/** An operation of a client, in the order of `x`. */
export interface ChartBar {
  /** The marks at its ends. `to` is -1 if it never ended. */
  readonly from: number;
  readonly to: number;
  readonly lane: number;
  readonly x: number;
  readonly endX: number;
  readonly text: string;
  readonly outcome: 'ok' | 'fail' | 'info';
}

/** A message, or what a client and a replica said to each other, in the order of `x`. */
export interface ChartArrow {
  readonly from: number;
  /** The mark at which it arrived, or -1. */
  readonly to: number;
  readonly lane: number;
  readonly toLane: number;
  readonly x: number;
  readonly endX: number;
  readonly text: string;
  readonly type: 'message' | 'lost' | 'client';
}

/** A state that lasts. `cut`: the process cannot reach a majority. `alone`: it leads and is cut off. */
export interface ChartSpan {
  readonly lane: number;
  readonly x: number;
  readonly endX: number;
  readonly type: 'leads' | 'alone' | 'down' | 'paused' | 'cut' | 'candidate' | 'fault';
}

/** Real time at some places of the axis, both ascending. */
export interface ChartClock {
  readonly xs: readonly number[];
  readonly timesUs: readonly number[];
}

/** Plain data, because saved pages contain it. `x` is a place on the axis of time, from 0 to `length`. */
export interface Chart {
  readonly lanes: readonly ChartLane[];
  readonly marks: readonly ChartMark[];
  readonly bars: readonly ChartBar[];
  readonly arrows: readonly ChartArrow[];
  readonly spans: readonly ChartSpan[];
  readonly length: number;
  /** null: the file has no times, only an order. */
  readonly clock: ChartClock | null;
}

/** Collects the parts of a chart in any order. */
export class ChartBuilder {
  readonly lanes: ChartLane[] = [];
  readonly spans: ChartSpan[] = [];
  readonly #marks: ChartMark[] = [];
  readonly #bars: ChartBar[] = [];
  readonly #arrows: ChartArrow[] = [];

  /** Returns the mark's number for `bar` and `arrow`. */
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

  lost(from: number, toLane: number, endX: number, text: string): void {
    const { lane, x } = this.#marks[from] as ChartMark;
    this.#arrows.push({ from, to: -1, lane, toLane, x, endX, text, type: 'lost' });
  }

  finish(length: number, clock: ChartClock | null): Chart {
    const order = this.#marks.map((_, i) => i).sort((a, b) => this.#xOf(a) - this.#xOf(b) || a - b);
    const placeOf = new Int32Array(order.length);
    for (const [position, i] of order.entries()) placeOf[i] = position;
    const moved = <Item extends { readonly from: number; readonly to: number; readonly x: number }>(items: Item[]) =>
      items
        .map((item) => ({
          ...item,
          from: placeOf[item.from] as number,
          to: item.to < 0 ? -1 : (placeOf[item.to] as number),
        }))
        .sort((a, b) => a.x - b.x);
    return {
      lanes: this.lanes,
      marks: order.map((i) => this.#marks[i] as ChartMark),
      bars: moved(this.#bars),
      arrows: moved(this.#arrows),
      spans: this.spans,
      length,
      clock,
    };
  }

  #xOf(mark: number): number {
    return (this.#marks[mark] as ChartMark).x;
  }
}
