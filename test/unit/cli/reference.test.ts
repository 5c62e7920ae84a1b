// docs/reference/CLI.md describes all commands, and their examples are valid.
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { nameOf } from '../../../src/cli/command.ts'
import { COMMANDS, findCommand } from '../../../src/cli/commands.ts'
import { REPLACED_COMMANDS } from '../../../src/cli/table/admin.ts'

const DESCRIBED = [...COMMANDS, ...REPLACED_COMMANDS]
const DOCUMENT = path.resolve(import.meta.dirname, '../../../docs/reference/CLI.md')

test('the document describes each command once', () => {
  const document = readFileSync(DOCUMENT, 'utf8')
  const headings = [...document.matchAll(/^#### insic (.*)$/gm)].map((match) => match[1])
  const { cache = [], others = [] } = Object.groupBy(DESCRIBED.map(nameOf), (name) =>
    name.startsWith('cache ') ? 'cache' : 'others',
  )
  expect(headings).toEqual(others)
  expect(cache.filter((name) => !document.includes(`\`${name}\``))).toEqual([])
})

test('all examples are valid for their command', () => {
  for (const command of DESCRIBED) {
    for (const line of Object.keys(command.examples)) {
      const words = (/insic ([^)|>]*)/.exec(line)?.[1] ?? '')
        .trim()
        .split(' ')
        .filter((word) => word !== '--root')
      const found = findCommand(words.filter((_word, at) => !isFlagOrValue(words, at)))
      expect(found).toMatchObject({ type: 'command', command: { path: command.path } })
    }
  }
})

function isFlagOrValue(words: readonly string[], at: number): boolean {
  const takesValue = (word: string | undefined): boolean =>
    word === '-o' || word === '--target' || word === '--consistency'
  return takesValue(words[at]) || takesValue(words[at - 1])
}
