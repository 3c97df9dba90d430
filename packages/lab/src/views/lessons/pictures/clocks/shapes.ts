/** Converts events to the shapes of a space-time diagram: one lane per computer, with time from left to right. */
import type { Size } from '../../../../page/size.ts';
import { memberName } from '../../../../run/scene.ts';
import { type Clock, type ClockEvent, COMPUTERS, type Frame } from './recording.ts';

export interface EventShape {
  readonly x: number;
  readonly y: number;
  /** The vertical centres of the label and of the timestamp. Both are placed away from the message arrows. */
  readonly textY: number;
  readonly timeY: number;
  /** Their horizontal centres, which leave `x` if a neighbour on the lane needs the room. */
  readonly textX: number;
  readonly timeX: number;
  /**
   * The event's label. A receive event has none, because the matching send is already labelled. However, every event is
   * labelled while the merged event log is shown (`Frame.sortedBy` is not null).
   */
  readonly text: string;
  /** The timestamp, or a question mark. */
  readonly time: string;
  readonly width: number;
  readonly appearance: 'usual' | 'highlighted' | 'cause' | 'faded' | 'masked';
}

export interface DiagramShapes {
  readonly lanes: readonly { readonly y: number; readonly name: string }[];
  readonly messages: readonly { readonly path: string; readonly isFaded: boolean }[];
  readonly events: readonly EventShape[];
  /** The x coordinate of the computers' names, where the lanes begin. */
  readonly left: number;
}

/** The maximum number of events in a lesson. Columns are fixed, so that adding an event does not move the others. */
const COLUMNS = 7;
/** Fewer columns are used when the log is shown, because every event is then labelled and needs more space. */
const LOG_COLUMNS = 6.2;
/** Space for the timestamps and labels above the first lane, and below the last one. */
const MARGIN = 64;
const MAX_LANE_SPACING = 190;

export function diagramShapes(
  { events, clock, hidesLastTimestamp, highlightedIndexes, causalHistory, sortedBy }: Frame,
  { width, height }: Size,
): DiagramShapes {
  const isNarrow = width < 600;
  const left = isNarrow ? 34 : 84;
  const spacing = Math.min(MAX_LANE_SPACING, (height - 2 * MARGIN) / (COMPUTERS.length - 1));
  const columnX = (i: number): number =>
    left + ((i + 0.55) * (width - left)) / (sortedBy === null ? COLUMNS : LOG_COLUMNS);
  const laneY = (computer: number): number => MARGIN + spacing * (computer - 1);
  const appearanceAt = (i: number): EventShape['appearance'] => {
    if (hidesLastTimestamp && i === events.length - 1) return 'masked';
    if (highlightedIndexes.includes(i)) return 'highlighted';
    if (causalHistory.length === 0) return 'usual';
    return causalHistory.includes(i) ? 'cause' : 'faded';
  };
  return {
    left: isNarrow ? 16 : left - 18,
    lanes: COMPUTERS.map((computer) => ({ y: laneY(computer), name: memberName(computer) })),
    messages: events.flatMap(({ sendIndex, computer }, i) => {
      const sendEvent = events[sendIndex ?? -1];
      if (sendIndex === null || sendEvent === undefined) return [];
      return [
        {
          path: arrowPath(columnX(sendIndex), laneY(sendEvent.computer), columnX(i), laneY(computer)),
          isFaded: appearanceAt(i) === 'faded',
        },
      ];
    }),
    events: separateLabels(
      width,
      events.map((event, i) => {
        const appearance = appearanceAt(i);
        const time = appearance === 'masked' ? '?' : formatTimestamp(event, clock);
        const text = event.type === 'receive' && sortedBy === null ? '' : event.text;
        const direction = event.computer === COMPUTERS[0] ? -1 : 1;
        return {
          x: columnX(i),
          y: laneY(event.computer),
          textY: laneY(event.computer) + direction * 52,
          timeY: laneY(event.computer) + direction * 27,
          text,
          time,
          width: time.length * 6.7 + (isNarrow ? 9 : 16),
          appearance,
        };
      }),
    ),
  };
}

const LABEL_CHARACTER_WIDTH = 7;
const LABEL_GAP = 3;

type UnplacedEvent = Omit<EventShape, 'textX' | 'timeX'>;

function separateLabels(diagramWidth: number, events: readonly UnplacedEvent[]): EventShape[] {
  /** Moves each label left until it ends before the next one on its lane, or before the edge. */
  const place = (getWidth: (event: UnplacedEvent) => number): number[] => {
    const limitsByLane = new Map<number, number>();
    const placeOne = (event: UnplacedEvent): number => {
      const x = Math.min(event.x, (limitsByLane.get(event.y) ?? diagramWidth) - getWidth(event) / 2);
      limitsByLane.set(event.y, x - getWidth(event) / 2 - LABEL_GAP);
      return x;
    };
    return events.toReversed().map(placeOne).reverse();
  };
  const textXs = place(({ text }) => text.length * LABEL_CHARACTER_WIDTH);
  const timeXs = place(({ width }) => width);
  return events.map((event, i) => ({ ...event, textX: textXs[i] as number, timeX: timeXs[i] as number }));
}

export function formatTimestamp({ wallTime, lamport, vector }: ClockEvent, clock: Clock): string {
  return clock === 'wall' ? wallTime : clock === 'lamport' ? String(lamport) : vector.join(',');
}

const ARROW_GAP = 13;

/** Returns the path of an arrow between two events. */
function arrowPath(x1: number, y1: number, x2: number, y2: number): string {
  const length = Math.hypot(x2 - x1, y2 - y1);
  const [unitX, unitY] = [(x2 - x1) / length, (y2 - y1) / length];
  const [fromX, fromY] = [x1 + unitX * ARROW_GAP, y1 + unitY * ARROW_GAP];
  const [toX, toY] = [x2 - unitX * ARROW_GAP, y2 - unitY * ARROW_GAP];
  const arrowheadStroke = (side: 1 | -1): string => {
    return `L${(toX - unitX * 9 - side * unitY * 5).toFixed(1)} ${(toY - unitY * 9 + side * unitX * 5).toFixed(1)}`;
  };
  const end = `${toX.toFixed(1)} ${toY.toFixed(1)}`;
  return `M${fromX.toFixed(1)} ${fromY.toFixed(1)}L${end}M${end}${arrowheadStroke(1)}M${end}${arrowheadStroke(-1)}`;
}
