#!/usr/bin/env node
// Entry point of insi-reconciler. Passes its arguments to reconciler/main.ts and exits with the returned code.
import { prepareNode } from './prepare-node.ts'

prepareNode('insi-reconciler')

const { main } = await import('./reconciler/main.ts')
const { exit } = await import('./hangup.ts')
exit(await main(process.argv.slice(2)))
