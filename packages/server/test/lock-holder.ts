/** Test fixture: opens the data directory given in argv, and holds its lock until the process is killed. */
import { FileDisk } from '../src/storage/disk/file-disk.ts';

try {
  const disk = await FileDisk.open(process.argv[2] ?? '', { cluster: 'test', member: 'a' });
  console.log(`held ${disk.identity.directory}`);
  setInterval(() => {}, 1_000);
} catch (error) {
  console.log(`refused ${String(error)}`);
}
