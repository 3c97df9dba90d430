/** Saves a document with write-file-atomic (`subject`). After any crash, the file must hold one complete version. */
import { existsSync, readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { guarantee, serve, subject } from './service.mjs';

if (existsSync('document')) {
  guarantee(/^version \d+\.$/.test(readFileSync('document', 'utf8')), 'the file is damaged after a restart');
}

serve({ save: (id) => promisify(subject)('document', `version ${id}.`) });
