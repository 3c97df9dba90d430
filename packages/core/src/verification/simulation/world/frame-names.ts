/**
 * A trace identifies a frame by its *name*: "the nth frame of this kind on this link since time T". T is shortly before
 * the frame was sent, so the name stays valid if a code change adds or removes earlier frames.
 */
import { type FieldSerializer, SerializableState } from '../../../consensus/codecs.ts';
import { json, jsonMap } from '../json-codecs.ts';

/** Identifies a frame among those of the same kind on the same link. */
export interface FrameName {
  /** The virtual time from which frames are counted, in microseconds. Default: 0, the start of the run. */
  readonly sinceUs?: number;
  /** The number of frames sent between `sinceUs` and this frame. */
  readonly nth: number;
}

/** Describes what a network fault did to one frame. */
export interface FrameOverride extends FrameName {
  readonly from: number;
  readonly to: number;
  readonly kind: number;
  /** When each copy arrives, in microseconds after it was sent. Empty if the frame was lost. */
  readonly delaysUs: readonly number[];
}

interface LatestFrame extends Required<FrameName> {
  readonly atUs: number;
}

/** Assigns a name to each frame while a run is recorded. A *stream* is all frames of one kind on one link. */
export class FrameNames extends SerializableState {
  #latestFrameByStream = new Map<number, LatestFrame>();
  #lastActionUs = 0;

  /** Records the time of a client or fault action. The next frames are probably caused by that action. */
  onStep(nowUs: number): void {
    this.#lastActionUs = nowUs;
  }

  /** Names the frame that is sent now. Call it for every frame. */
  next(stream: number, nowUs: number): FrameName {
    const previous = this.#latestFrameByStream.get(stream);
    const isSameTime = previous?.atUs === nowUs;
    const sinceUs = isSameTime ? previous.sinceUs : this.#pickSinceUs(previous?.atUs ?? -1, nowUs);
    const name = { sinceUs, nth: isSameTime ? previous.nth + 1 : 0 };
    this.#latestFrameByStream.set(stream, { ...name, atUs: nowUs });
    return name;
  }

  /** Saves or restores the state. */
  serializeFields(field: FieldSerializer): void {
    this.#latestFrameByStream = field(jsonMap(), this.#latestFrameByStream);
    this.#lastActionUs = field(json(), this.#lastActionUs);
  }

  /**
   * Picks the time from which frames are counted: the time of the last client or fault action if that came after the
   * previous frame, or else the midpoint between the previous frame and this one.
   */
  #pickSinceUs(previousUs: number, nowUs: number): number {
    return this.#lastActionUs > previousUs ? this.#lastActionUs : nowUs - ((nowUs - previousUs - 1) >> 1);
  }
}

/** What happened in a replay to a frame listed in the trace: it was sent, sent on a cut link, or never sent. */
export type FrameOutcome = 'sent' | 'cut' | 'missing';

/** A frame that the trace lists, and that the replay is therefore expected to send. */
interface PlannedFrame {
  readonly sinceUs: number;
  readonly nth: number;
  readonly delaysUs: readonly number[];
  /** The frame's index in its stream since the start of the run. null until `sinceUs` is reached. */
  streamIndex: number | null;
  outcome: FrameOutcome;
}

/** The planned frames of one stream. */
interface PlannedStream {
  /** The frames, sorted by `sinceUs`. */
  readonly frames: readonly PlannedFrame[];
  /** How many of the frames have been assigned a `streamIndex`. */
  indexedCount: number;
  readonly byIndex: Map<number, PlannedFrame>;
}

/** Matches the frames listed in a trace to the frames sent during its replay. */
export class PlannedFrames extends SerializableState {
  readonly #overrides: readonly FrameOverride[];
  readonly #getStream: (override: FrameOverride) => number;
  #frames: readonly PlannedFrame[];
  #streams: ReadonlyMap<number, PlannedStream>;

  constructor(overrides: readonly FrameOverride[], getStream: (override: FrameOverride) => number) {
    super();
    this.#overrides = overrides;
    this.#getStream = getStream;
    this.#frames = overrides.map(({ sinceUs = 0, nth, delaysUs }) => {
      return { sinceUs, nth, delaysUs, streamIndex: null, outcome: 'missing' };
    });
    this.#streams = this.#groupByStream();
  }

  /** The outcome of each frame listed in the trace. */
  get fates(): readonly FrameOutcome[] {
    return this.#frames.map(({ outcome }) => outcome);
  }

  /**
   * Returns the recorded delays for the frame being sent, or null if the trace does not list that frame. Must be called
   * for every frame.
   */
  delaysOf(stream: number, streamIndex: number, nowUs: number, isCut: boolean): readonly number[] | null {
    const plannedStream = this.#streams.get(stream);
    if (plannedStream === undefined) return null;
    for (
      ;
      (plannedStream.frames[plannedStream.indexedCount]?.sinceUs ?? Infinity) <= nowUs;
      plannedStream.indexedCount++
    ) {
      const dueFrame = plannedStream.frames[plannedStream.indexedCount] as PlannedFrame;
      dueFrame.streamIndex = streamIndex + dueFrame.nth;
      plannedStream.byIndex.set(dueFrame.streamIndex, dueFrame);
    }
    const frame = plannedStream.byIndex.get(streamIndex);
    if (frame === undefined) return null;
    frame.outcome = isCut ? 'cut' : 'sent';
    return frame.delaysUs;
  }

  serializeFields(field: FieldSerializer): void {
    const frames = field(json<readonly PlannedFrame[]>(), this.#frames);
    if (frames === this.#frames) return;
    this.#frames = frames;
    this.#streams = this.#groupByStream();
  }

  #groupByStream(): Map<number, PlannedStream> {
    const byStream = new Map<number, PlannedFrame[]>();
    for (const [i, frame] of this.#frames.entries()) {
      const stream = this.#getStream(this.#overrides[i] as FrameOverride);
      const streamFrames = byStream.get(stream);
      if (streamFrames === undefined) byStream.set(stream, [frame]);
      else streamFrames.push(frame);
    }
    return new Map(
      [...byStream].map(([stream, unsorted]) => {
        const frames = unsorted.sort((a, b) => a.sinceUs - b.sinceUs);
        const indexedFrames = frames.filter(({ streamIndex }) => streamIndex !== null);
        const byIndex = new Map(indexedFrames.map((frame) => [frame.streamIndex as number, frame]));
        return [stream, { frames, indexedCount: indexedFrames.length, byIndex }];
      }),
    );
  }
}
