#!/usr/bin/env node
'use strict';
const modules = require('node:module');

// This file must use no newer syntax, so that an old Node gets far enough to report its version.
if (modules.enableCompileCache === undefined) {
  process.stderr.write(
    `polder needs Node 22.12 or newer, and this is ${process.version}. In a clone, npx polder runs on the Node that npm ci brought.\n`,
  );
  process.exit(1);
}
// Members on one machine share the compile cache, because they load the same code.
modules.enableCompileCache();
require('../dist/bundle/start.cjs');
