import { tryLock } from 'tcp-mutex';
import { contend } from './contend.mjs';

// This lock is released only when its process exits.
contend(import.meta.filename, () => tryLock(23_337), { dies: true });
