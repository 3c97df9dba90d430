/** Writes a rotating log, while a cleanup job deletes the rotated files. The process must not crash. */
import { readdir, rm } from 'node:fs/promises';
import { serve, subject } from './service.mjs';

const log = new subject.RollingFileStream('logs/app.log', 50, 3);
log.on('error', (error) => console.error(error.message));

serve({
  log: (id) => log.write(`request ${id} was served\n`),
  async clean() {
    const backups = (await readdir('logs')).filter((name) => name !== 'app.log');
    for (const name of backups) await rm(`logs/${name}`, { force: true });
  },
});
