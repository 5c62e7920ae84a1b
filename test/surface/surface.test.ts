// Checks that nothing that others can depend on disappears or changes by accident.
import { surfaces } from '../../scripts/generate-surface.ts'
import type { RecordedSurface } from '../../scripts/generate-surface.ts'
import { optionSurface } from '../../scripts/surface/configuration.ts'
import { breaks, extended } from '../../scripts/surface/surface.ts'
import { withNames, withoutNames } from '../../scripts/surface/type-names.ts'

const ADVICE = `Something that programs can use has disappeared or changed. If that is an accident, put it back.
If the manual of the latest release shows it, change it only where users gain, and put the upgrade step into CHANGELOG.md.
Do not keep the old way beside the new one. To accept the change, delete the file that is named below, and run \`npm run generate\`.`

describe('the public surface', () => {
  let all: RecordedSurface[]
  beforeAll(async () => {
    all = await surfaces()
  })

  test('has everything that was recorded, with the same meaning', () => {
    const broken = all.flatMap(({ current, path, recorded }) => {
      const found = breaks(recorded, current)
      return found.length === 0 ? [] : [`${path}:\n${found.join('\n')}`]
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
