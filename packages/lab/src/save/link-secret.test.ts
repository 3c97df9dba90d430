import { afterEach, expect, test, vi } from 'vitest';
import { shareableLink } from './shareable-link.ts';

afterEach(() => void vi.unstubAllGlobals());

test.each(['#cluster?raft=5&seed=7', '#cluster?own=3&seed=1'])(
  'the link to %s omits the secret of the local server',
  (fragment) => {
    vi.stubGlobal('location', new URL('http://127.0.0.1:7653/?secret=hidden#live'));
    vi.stubGlobal('document', { querySelector: () => null });
    expect(shareableLink(fragment)).toBe(`http://127.0.0.1:7653/${fragment}`);
  },
);
