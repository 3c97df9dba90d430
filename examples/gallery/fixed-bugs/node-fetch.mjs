/** Downloads a chunked response. Reading it must fail, or return the whole body. */
import { subject as fetch, guarantee, mustSettle, serve } from './service.mjs';

serve({
  async download() {
    const response = await fetch('http://upstream/');
    const body = await mustSettle('response.text()', response.text());
    guarantee(body.endsWith('end'), 'a truncated body counts as complete');
  },
});
