/** Injects network faults between a Polder member and its peers. The member must have been started as `breakable`. */
import type { LinkRule } from '@polder/server/internal';

const TIMEOUT_MS = 60_000;

/**
 * Applies a link rule, in both directions, to the link between the member and `rule.peer` (default: all peers). Other
 * links are unchanged.
 */
export async function setLinks(
  { clientUrl }: { readonly clientUrl: string | null },
  mode: LinkRule['mode'],
  rule: { readonly peer?: string; readonly delayMs?: number } = {},
): Promise<void> {
  const response = await fetch(`${clientUrl}/polder/links`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify([{ peer: '*', direction: 'both', mode, ...rule }]),
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const body = await response.text();
  if (!response.ok) {
    const message = `${clientUrl} rejected the link rule with status ${response.status}: ${body}`;
    throw Object.assign(new Error(message), { code: 'LinkRuleRejected' });
  }
}
