/** The lab passes its query, which holds the secret of the Live view, to the manual. The links back keep it. */
const STORAGE_KEY = 'polder-lab-query';

export function keepLabQuery(links: Iterable<HTMLAnchorElement>): void {
  let query = location.search;
  try {
    if (location.search !== '') sessionStorage.setItem(STORAGE_KEY, location.search);
    query = sessionStorage.getItem(STORAGE_KEY) ?? '';
    // Readers copy the addresses of the manual's pages.
    history.replaceState(null, '', location.pathname + location.hash);
  } catch {
    // Storage is blocked, so only this page knows the query.
  }
  for (const link of links) link.search = query;
}
