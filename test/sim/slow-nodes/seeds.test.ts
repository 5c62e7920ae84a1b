// Runs clusters with a slow node, each with another seed.
import { HAS_ALL_CASES } from '../../support/run-count.ts'
import { runWithSlowNode } from './run.ts'

const SEEDS = Array.from({ length: HAS_ALL_CASES ? 200 : 4 }, (_, at) => at + 1)

test.each(SEEDS)('seed %d finds the slow node, and no stale read, lost write or endless handover', async (seed) => {
  await expect(runWithSlowNode(seed)).resolves.toBeUndefined()
})
