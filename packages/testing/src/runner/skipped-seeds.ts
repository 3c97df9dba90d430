/** The verdict on a campaign in which some seeds could not be simulated. */
import { PolderError } from '@polder/core/base/internal';
import { type CampaignReport, vacuityWarnings } from '@polder/core/simulation/internal';

/** Whether the campaign found no violation, but simulated too few of its seeds to count as a pass. */
export function isMostlySkipped({ seeds, skipped, violations }: CampaignReport): boolean {
  return violations.length === 0 && (skipped?.count ?? 0) > seeds / 2;
}

export function rejectIfMostlySkipped(report: CampaignReport): void {
  if (isMostlySkipped(report))
    throw new PolderError('NotSimulated', `The search has no verdict. ${vacuityWarnings(report).join(' ')}`);
}
