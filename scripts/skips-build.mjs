// Exits with 0 if the "prepare" script should skip the build. There are two such cases:
// - Under npx. `npx polder` in a clone links the clone into npx's cache, and this triggers "prepare". The root
// package.json must keep both "prepare" and "bin", because installing from a git URL relies on them.
// - With POLDER_SKIP_BUILD=1. CI sets this variable because `npm test` runs the build anyway.
process.exit(process.env.npm_command === 'exec' || process.env.POLDER_SKIP_BUILD === '1' ? 0 : 1);
