/** The search box on each page of the manual. `manual-pages.ts` writes its elements and the file of sections. */
import { keepLabQuery } from './lab-link.ts';
import type { Search, SearchHit, Section } from './manual-search-index.ts';

const box = document.querySelector('.manual-search') as HTMLElement;
const input = box.querySelector('input') as HTMLInputElement;
const status = box.querySelector('[role="status"]') as HTMLElement;
const list = box.querySelector('ol') as HTMLOListElement;

keepLabQuery(document.querySelectorAll<HTMLAnchorElement>('a[href="../"], a[href^="../#"]'));

let loadingSearch: Promise<Search> | null = null;

/** The sections are a script, because the Content-Security-Policy allows no `fetch`. */
async function loadSearch(): Promise<Search> {
  status.textContent = 'Loading the search…';
  const sectionsUrl = new URL('search-sections.js', location.href).href;
  const [{ createSearch }, { default: sections }] = await Promise.all([
    import('./manual-search-index.ts'),
    import(/* @vite-ignore */ sectionsUrl) as Promise<{ readonly default: readonly Section[] }>,
  ]);
  return createSearch(sections);
}

async function showResults(): Promise<void> {
  const query = input.value.trim();
  if (query === '') return show('', []);
  loadingSearch ??= loadSearch();
  const search = await loadingSearch.catch(() => null);
  if (query !== input.value.trim()) return;
  if (search === null) return show('The search could not be loaded. Check that the lab is running, and reload.', []);
  const { count, hits, isPartial } = search(query);
  if (isPartial) return show(`No results for “${query}”. These sections have some of its words.`, hits);
  const shownPart = count > hits.length ? `The first ${hits.length} of ` : '';
  show(`${shownPart}${count === 0 ? 'No' : count} ${count === 1 ? 'result' : 'results'} for “${query}”.`, hits);
}

function show(message: string, hits: readonly SearchHit[]): void {
  status.textContent = message;
  list.replaceChildren(...hits.map(renderHit));
}

function renderHit({ id, pageTitle, heading, excerpt }: SearchHit): HTMLElement {
  const link = document.createElement('a');
  link.href = id;
  link.textContent = heading === '' ? pageTitle : `${pageTitle} › ${heading}`;
  const item = document.createElement('li');
  item.append(link, excerpt);
  return item;
}

function clear(): void {
  input.value = '';
  show('', []);
}

input.addEventListener('input', () => void showResults());

// A result on this page loads no new page, so the list would stay above the text.
list.addEventListener('click', ({ target, ctrlKey, metaKey, shiftKey }) => {
  if (target instanceof HTMLAnchorElement && !ctrlKey && !metaKey && !shiftKey) clear();
});

box.addEventListener('keydown', (event) => {
  if (event.isComposing) return;
  if (event.key === 'Enter' && event.target === input) {
    void showResults().then(() => list.querySelector('a')?.click());
  } else if (event.key === 'Escape') {
    input.focus();
    clear();
  } else if (event.key === 'ArrowDown' || event.key === 'ArrowUp') {
    event.preventDefault();
    const stops: HTMLElement[] = [input, ...list.querySelectorAll('a')];
    stops[stops.indexOf(event.target as HTMLElement) + (event.key === 'ArrowDown' ? 1 : -1)]?.focus();
  }
});

document.addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.target === input || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  input.focus();
});

// The user may have typed before this script arrived.
void showResults();
