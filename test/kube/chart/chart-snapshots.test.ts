// Compares the rendered examples in charts/insi/ci with their snapshots.
import { readFileSync, readdirSync } from 'node:fs'
import path from 'node:path'
import { SNAPSHOTS, renderSnapshots } from '../../../scripts/generate-chart-manifests.ts'
import { requireHelm } from '../support/cluster-tools.ts'

requireHelm()

const rendered = renderSnapshots()

test.each([...rendered])('%s is unchanged: run `npx node scripts/generate-chart-manifests.ts`', (name, text) => {
  expect(text).toBe(readFileSync(path.join(SNAPSHOTS, name), 'utf8'))
})

test('every snapshot belongs to an example that still exists', () => {
  const kept = readdirSync(SNAPSHOTS)
  expect(kept.toSorted()).toEqual([...rendered.keys()].toSorted())
})
