/**
 * Keeps each peer's latest status report (PBFT's TOCS paper, §5.2). The reports reveal whether this member is far
 * behind its peers, in which case it must not blame the primary for delays.
 */
import { bool, type FieldSerializer, map, record, SerializableState, varint } from '../codecs.ts';
import type { Status } from './message.ts';

type Report = Pick<Status, 'view' | 'active' | 'executed'>;

const reportCodec = record<Report>({ view: varint, active: bool, executed: varint });

export interface StatusReportsOptions {
  readonly quorum: number;
  readonly maxFaults: number;
}

export class StatusReports extends SerializableState {
  readonly #options: StatusReportsOptions;
  #reports = new Map<number, Report>();

  constructor(options: StatusReportsOptions) {
    super();
    this.#options = options;
  }

  add(from: number, { view, active, executed }: Status): void {
    this.#reports.set(from, { view, active, executed });
  }

  /**
   * Called when this member leaves its view. The reports are then stale, because the peers may have left that view too.
   */
  clear(): void {
    this.#reports.clear();
  }

  /** The highest sequence number that some correct member has certainly executed. */
  get executedSequence(): number {
    const sequencesDescending = [...this.#reports.values()].map(({ executed }) => executed).sort((a, b) => b - a);
    return sequencesDescending[this.#options.maxFaults] ?? 0;
  }

  /** The view in which a quorum of the other members is active, or null. */
  get quorumView(): number | null {
    const { quorum } = this.#options;
    const views = [...this.#reports.values()].filter(({ active }) => active).map(({ view }) => view);
    return views.find((view) => views.filter((other) => other === view).length >= quorum) ?? null;
  }

  /** Saves or restores this object's state: `field` serializes or deserializes each field. */
  serializeFields(field: FieldSerializer): void {
    this.#reports = field(map(varint, reportCodec), this.#reports);
  }
}
