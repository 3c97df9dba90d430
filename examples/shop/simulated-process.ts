/** A process of the simulated shop: `store`, or one of the services, which run unchanged. */
if (process.argv[2] === 'store') await import('./store/main.ts');
else await import('./service.ts');
