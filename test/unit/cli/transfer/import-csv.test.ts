// Spaces after the separators of a CSV file.
import { Readable } from 'node:stream'
import { rowsOf } from '../../../../src/cli/transfer/import-csv.ts'

test.each(['\u00A0a', '\u3000a', '\uFEFFa', 'ü'])(
  'they are not data, but the first character of %j is',
  async (value) => {
    const text = `key, value\nk,  ${value}\n`
    const rows = await Readable.from(
      rowsOf(Readable.from([text]), text, { key: undefined, value: undefined }, 0),
    ).toArray()
    expect(rows).toEqual([{ members: { key: 'k', value }, line: 2 }])
  },
)
