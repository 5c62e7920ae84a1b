// Checks that everything that others can depend on still exists and means the same.
import { surfaces } from '../../scripts/generate-surface.ts'
import type { RecordedSurface } from '../../scripts/generate-surface.ts'
import { optionSurface } from '../../scripts/surface/configuration.ts'
import { breaks, extended } from '../../scripts/surface/surface.ts'
import { withNames, withoutNames } from '../../scripts/surface/type-names.ts'

const ADVICE = `Programs that work today would stop working. To rename something, put the old name back next to the new one, as described below.
If no released commit has it, or if everything that was accepted still is, correct the recorded lines by hand instead.`

/** How to keep an old name, by the file in which it is recorded. */
const KEEPING: Readonly<Record<string, string>> = {
  'test/surface/chart.yaml': `Chart value: put the old one back into scripts/chart-values.ts. Make null the default of the new one.
  In the templates, use {{ ternary .Values.old .Values.new (kindIs "invalid" .Values.new) }}.`,
  'test/surface/client.yaml': `Export: export { name, name as oldName } from src/client/index.ts or src/client/node-client.ts.`,
  'test/surface/http.yaml': `Route: put the old one back into src/contract. In src/http/routes, let both call the same function.
Field: put the old one back. Make both optional, and let the handler use \`name ?? oldName\`. If one is required, set \`exactlyOneOf\`.
  In a response, send both.`,
  'test/surface/monitoring.yaml': `Metric: put the old one back into src/metrics, and give both the same value.
Recording rule: put the old one back into scripts/alerts. Alert: keep the old name, because notifications are routed by it.`,
  'test/surface/options.yaml': `Option: put the old one back into src/config/schema.ts as .optional() and with \`replacedBy: 'newName'\`.
  If src/cli/cluster-file.ts reads it, let it accept both.`,
  'test/surface/programs.yaml': `Flag: put the old one back. Give the new one no default, and use \`flags.name ?? flags.oldName\`.
Command: put the old one back into src/cli/table, with the same \`load\`.`,
  'test/surface/redis.yaml': `Command: put it back into src/redis.`,
}

describe('the public surface', () => {
  let all: RecordedSurface[]
  beforeAll(async () => {
    all = await surfaces()
  })

  test('has everything that was recorded, with the same meaning', () => {
    const broken = all.flatMap(({ current, path, recorded }) => {
      const found = breaks(recorded, current)
      return found.length === 0 ? [] : [`${path}:\n${found.join('\n')}\n\n${KEEPING[path]}`]
    })
    expect([ADVICE, ...broken].join('\n\n')).toBe(ADVICE)
  })

  test('gives the former name of an option the default of the current one', () => {
    const { 'cluster.yaml': options } = optionSurface()
    expect(options).toMatchObject({ 'events.allowedOrigins': { type: 'list', default: '[]' } })
  })

  test('is recorded completely: run `npm run generate`', () => {
    for (const { current, recorded } of all) expect(recorded).toEqual(extended(recorded, current))
  })
})

describe('what was recorded', () => {
  const recorded = { get: { fields: ['key'], requires: 'key' }, set: { status: '200' } }

  test('can grow', () => {
    const current = {
      get: { fields: ['key', 'meta'], requires: 'key', status: '200' },
      set: { status: '200' },
      ping: {},
    }
    expect(breaks(recorded, current)).toEqual([])
    expect(extended(recorded, current)).toEqual(current)
  })

  test('describes a type once, under its name', () => {
    const page = { keys: 'text', next: 'number' }
    const types = { client: { Page: page, list: { returns: page } }, admin: { list: { returns: page } } }
    const short = { client: { Page: page, list: { returns: 'as Page' } }, admin: { list: { returns: 'as Page' } } }
    expect(withNames(types)).toEqual(short)
    expect(withoutNames(short)).toEqual(types)
  })

  test('can require less, but not more', () => {
    const [less, more] = [{ 'required fields': 'key' }, { 'required fields': 'value, key' }]
    expect([breaks(more, less), breaks(less, { 'required fields': 'nothing' })]).toEqual([[], []])
    expect(breaks(less, more)).toEqual(['required fields was "key" and is now "value, key"'])
  })

  test('cannot lose or change anything, even after it is generated again', () => {
    const current = { get: { fields: ['meta'], requires: 'key, meta' } }
    const expected = ['get → fields → key is gone', 'get → requires was "key" and is now "key, meta"', 'set is gone']
    expect(breaks(recorded, current)).toEqual(expected)
    expect(breaks(extended(recorded, current), current)).toEqual(expected)
  })
})
