/** Entry point of each process in the simulated shop. It runs either the store or one of the unmodified services. */
if (process.argv[2] === 'store') await import('./store/main.ts');
else await import('./service.ts');
