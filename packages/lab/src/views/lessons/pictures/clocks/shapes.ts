/** From events to the shapes of a diagram: a line for each computer, and time from left to right. */
import type { Size } from '../../../../page/size.ts';
import { nameOf } from '../../../../run/scene.ts';
import { type Clock, type ClockEvent, COMPUTERS, type Frame } from './recording.ts';

export interface EventShape {
  readonly x: number;
  readonly y: number;
  /** Middles of the text and of the time. They stand where no messages come from. */
  readonly textY: number;
  readonly timeY: number;
  /** Empty where a message is received, as its text stands where it was sent; but not beside a log. */
  readonly text: string;
  /** What the clock said, or a question mark. */
  readonly time: string;
  readonly width: number;
  readonly look: 'usual' | 'marked' | 'known' | 'faded' | 'asked';
}

export interface DiagramShapes {
  readonly lanes: readonly { readonly y: number; readonly name: string }[];
  readonly messages: readonly { readonly path: string; readonly isFaded: boolean }[];
  readonly events: readonly EventShape[];
  /** Where the lines begin, at the names of the computers. */
  readonly left: number;
}

/** The lessons have at most this many events, so the others stay in place when one is added. */
const COLUMNS = 7;
/** Beside a log, each event has a text and needs more space. */
const LOG_COLUMNS = 6.2;
/** Space for the times and texts above the first line, and below the last one. */
const MARGIN = 64;
const LANES_APART = 190;

export function diagramShapes(
  { events, clock, isLastAsked, marked, known, sortedBy }: Frame,
  { width, height }: Size,
): DiagramShapes {
  const isNarrow = width < 600;
  const left = isNarrow ? 34 : 84;
  const apart = Math.min(LANES_APART, (height - 2 * MARGIN) / (COMPUTERS.length - 1));
  const x = (i: number): number => left + ((i + 0.55) * (width - left)) / (sortedBy === null ? COLUMNS : LOG_COLUMNS);
  const y = (computer: number): number => MARGIN + apart * (computer - 1);
  const lookOf = (i: number): EventShape['look'] => {
    if (isLastAsked && i === events.length - 1) return 'asked';
    if (marked.includes(i)) return 'marked';
    if (known.length === 0) return 'usual';
    return known.includes(i) ? 'known' : 'faded';
  };
  return {
    left: isNarrow ? 16 : left - 18,
    lanes: COMPUTERS.map((computer) => ({ y: y(computer), name: nameOf(computer) })),
    messages: events.flatMap(({ sentBy, at }, i) => {
      const from = events[sentBy ?? -1];
      if (sentBy === null || from === undefined) return [];
      return [{ path: arrow(x(sentBy), y(from.at), x(i), y(at)), isFaded: lookOf(i) === 'faded' }];
    }),
    events: events.map((event, i) => {
      const look = lookOf(i);
      const time = look === 'asked' ? '?' : timeOf(event, clock);
      const text = event.type === 'receive' && sortedBy === null ? '' : event.text;
      const away = event.at === COMPUTERS[0] ? -1 : 1;
      return {
        x: x(i),
        y: y(event.at),
        textY: y(event.at) + away * 52,
        timeY: y(event.at) + away * 27,
        text,
        time,
        width: time.length * 6.7 + (isNarrow ? 9 : 16),
        look,
      };
    }),
  };
}

export function timeOf({ wall, lamport, vector }: ClockEvent, clock: Clock): string {
  return clock === 'wall' ? wall : clock === 'lamport' ? String(lamport) : vector.join('\u2009');
}

const GAP = 13;

/** Draws a line between two events, with a head at its end. */
function arrow(x1: number, y1: number, x2: number, y2: number): string {
  const length = Math.hypot(x2 - x1, y2 - y1);
  const [along, down] = [(x2 - x1) / length, (y2 - y1) / length];
  const [fromX, fromY] = [x1 + along * GAP, y1 + down * GAP];
  const [toX, toY] = [x2 - along * GAP, y2 - down * GAP];
  const wing = (side: 1 | -1): string => {
    return `L${(toX - along * 9 - side * down * 5).toFixed(1)} ${(toY - down * 9 + side * along * 5).toFixed(1)}`;
  };
  const end = `${toX.toFixed(1)} ${toY.toFixed(1)}`;
  return `M${fromX.toFixed(1)} ${fromY.toFixed(1)}L${end}M${end}${wing(1)}M${end}${wing(-1)}`;
}
