// Checks that released versions of the chart can be upgraded. Kubernetes rejects changes to immutable fields, and if the name of an object
// changed, its data would be lost.
import { readFileSync, readdirSync } from 'node:fs'
import path from 'node:path'
import { renderImmutableFields } from '../../../scripts/chart-immutable-fields.ts'
import { requireHelm } from '../support/cluster-tools.ts'

requireHelm()

const RELEASED = path.join(import.meta.dirname, '../released')

describe('an upgrade to this chart', () => {
  test.each(readdirSync(RELEASED))('from %s changes no immutable field and loses no object', (name) => {
    const before = JSON.parse(readFileSync(path.join(RELEASED, name), 'utf8')) as Record<
      string,
      Record<string, unknown>
    >
    const now = renderImmutableFields()
    expect(Object.keys(before)).not.toEqual([])
    // New objects are fine, but existing ones must still exist, with the same immutable fields.
    for (const [values, objects] of Object.entries(before)) {
      const kept = Object.entries(now[values] ?? {}).filter(([object]) => object in objects)
      expect({ values, objects: Object.fromEntries(kept) }).toEqual({ values, objects })
    }
  })
})
