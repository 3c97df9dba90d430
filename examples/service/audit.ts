/** The invariants of the box office, for the seeded test and for real processes. */

export interface Audit {
  readonly books: Readonly<Record<string, string>>;
  /** The ticket of each charge at the payment provider. */
  readonly charges: readonly string[];
}

export async function fetchAudit(serviceUrl: string, paymentsUrl: string): Promise<Audit> {
  const fetchJson = async (url: string): Promise<unknown> =>
    (await fetch(url, { signal: AbortSignal.timeout(6_000) })).json();
  return { books: await fetchJson(`${serviceUrl}/books`), charges: await fetchJson(paymentsUrl) } as Audit;
}

function listTickets({ books }: Audit, ...states: readonly string[]): string[] {
  return Object.entries(books)
    .filter(([key, state]) => key.startsWith('books/tickets/') && states.includes(state))
    .map(([key]) => key.slice('books/tickets/'.length));
}

/** Describes what may never happen, or returns null. */
export function findViolation(audit: Audit): string | null {
  const { books, charges } = audit;
  const [taken, held] = [Number(books['books/taken'] ?? 0), listTickets(audit, 'reserved', 'paid').length];
  if (taken !== held || taken > 100) return `${taken} seats are taken for ${held} tickets`;
  const chargedTwice = charges.find((id, index) => charges.indexOf(id) !== index);
  if (chargedTwice !== undefined) return `${chargedTwice} was charged twice`;
  const unpaid = listTickets(audit, 'paid').find((id) => !charges.includes(id));
  if (unpaid !== undefined) return `${unpaid} was never charged`;
  const seatless = listTickets(audit, 'refused', 'expired', 'sold out').find((id) => charges.includes(id));
  if (seatless !== undefined) return `${seatless} was charged, and has no seat`;
  const times = Object.keys(books).flatMap((key) => /^books\/reports\/(\d+)$/.exec(key)?.slice(1).map(Number) ?? []);
  const late = times.find((ms, index) => ms !== Number(times[0]) + 10_000 * index);
  return late === undefined ? null : `a report is missing before ${late}`;
}

/** A request to confirm a ticket that was bought before. */
export interface Confirmation {
  readonly id: string;
  /** The response's body, or null if the outcome is unknown. */
  readonly answer: string | null;
}

/** Describes a ticket that contradicts its confirmations, or returns null. `confirmations` must list all that were sent. */
export function findConfirmationViolation(audit: Audit, confirmations: readonly Confirmation[]): string | null {
  const processed = listTickets(audit, 'paid', 'refused');
  const unconfirmed = [...processed, ...audit.charges].find((id) => !confirmations.some((sent) => sent.id === id));
  if (unconfirmed !== undefined) return `${unconfirmed} reached the provider without a confirmation`;
  const expired = listTickets(audit, 'expired');
  for (const { id, answer } of confirmations) {
    if (answer === 'confirmed' && expired.includes(id)) return `${id} was confirmed, and has expired`;
    const isRejected = answer !== null && answer !== 'confirmed';
    if (isRejected && processed.includes(id)) return `${id} reached the provider, but a confirmation got "${answer}"`;
  }
  return null;
}

/** Describes what must end, or returns null. */
export function findOpenWork(audit: Audit): string | null {
  const [open] = listTickets(audit, 'accepted', 'reserved');
  return open === undefined ? null : `${open} is not finished`;
}
