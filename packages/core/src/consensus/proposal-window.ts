/** The current limits of a member's `CongestionWindow` for proposals. */
export interface ProposalWindow {
  /** How much may be in flight before a proposal has to wait. */
  readonly bytes: number;
  /** The size up to which one command does not hold up heartbeats. */
  readonly messageBytes: number;
}
