import { type FieldSerializer, orNull, record, SerializableState, varint } from '../codecs.ts';
import { CongestionWindow, NEGLIGIBLE_BYTES, type WindowContext } from '../congestion-window.ts';
import { commandBytes } from '../window.ts';
import type { Slots } from './slots.ts';

const MAX_PAGE_ENTRIES = 1024;
const MAX_PAGE_BYTES = 1024 * 1024;
/** A page counts as lost once it could have crossed a link of 100 kB/s that four acceptors share. */
const FLIGHT_US_PER_BYTE = 40;
/** The upper limit of that time, in election timeouts. */
const MAX_FLIGHT_TIMEOUTS = 3;

interface SentPage {
  readonly ballot: number;
  readonly fromIndex: number;
  readonly bytes: number;
  readonly sentAtUs: number;
  /** When it, or its latest copy, counts as lost. */
  readonly lostAtUs: number;
}

const sentPageCodec = record<SentPage>({
  ballot: varint,
  fromIndex: varint,
  bytes: varint,
  sentAtUs: varint,
  lostAtUs: varint,
});

/**
 * Cuts an acceptor's promise into pages that fit the link. The request for the next page acknowledges the previous one.
 * A candidate repeats its request with every heartbeat, so answering each would fill a narrow link for good.
 */
export class PromisePager extends SerializableState {
  readonly #context: WindowContext;
  readonly #slots: Slots;
  readonly #window: CongestionWindow;
  /** The latest page, unless it was negligible. */
  #lastPage: SentPage | null = null;

  constructor(context: WindowContext, slots: Slots) {
    super();
    this.#context = context;
    this.#slots = slots;
    this.#window = new CongestionWindow(context, MAX_PAGE_BYTES, () => 3 / 4);
  }

  get #maxFlightUs(): number {
    return MAX_FLIGHT_TIMEOUTS * this.#context.timing.electionTimeoutUs;
  }

  /** Whether the candidate has recently asked for a new page. One that hears nothing asks only for copies. */
  get isMakingProgress(): boolean {
    return this.#lastPage !== null && this.#context.nowUs - this.#lastPage.sentAtUs < this.#maxFlightUs;
  }

  /** Returns null if the page is probably still on its way. */
  read(ballot: number, fromIndex: number): ReturnType<Slots['readPage']> | null {
    const { nowUs } = this.#context;
    const previous = this.#lastPage?.ballot === ballot ? this.#lastPage : null;
    const isRepeated = previous !== null && fromIndex <= previous.fromIndex;
    if (isRepeated && nowUs < previous.lostAtUs) return null;
    if (!isRepeated && previous !== null)
      this.#window.onAcknowledged({ ...previous, flightBytes: previous.bytes, otherBytes: MAX_PAGE_BYTES });
    const page = this.#slots.readPage(fromIndex, MAX_PAGE_ENTRIES, this.#window.bytes);
    const bytes = commandBytes(page.accepted.map(({ entry }) => entry));
    const sentAtUs = isRepeated ? previous.sentAtUs : nowUs;
    const lostAtUs = nowUs + Math.min(FLIGHT_US_PER_BYTE * bytes, this.#maxFlightUs);
    this.#lastPage = bytes > NEGLIGIBLE_BYTES ? { ballot, fromIndex, bytes, sentAtUs, lostAtUs } : null;
    return page;
  }

  serializeFields(field: FieldSerializer): void {
    this.#lastPage = field(orNull(sentPageCodec), this.#lastPage);
    this.#window.serializeFields(field);
  }
}
