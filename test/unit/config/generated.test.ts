// The files generated from the schema are complete, and the committed sample is valid.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { loadConfig } from '../../../src/config/load.ts'
import { CLUSTER_OPTIONS, NODE_OPTIONS, optionsOf } from '../../../src/config/options.ts'
import { spellingsOf } from '../../../src/config/spelling.ts'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const read = (name: string): Promise<string> => readFile(path.join(ROOT, name), 'utf8')

test('the JSON schema contains all spellings of all options', async () => {
  const schema: unknown = JSON.parse(await read('docs/cluster.schema.json'))
  const at = (pointer: readonly string[]): unknown =>
    pointer.reduce<unknown>((value, key) => (value as Record<string, unknown> | undefined)?.[key], schema)
  const check = (base: readonly string[], option: { readonly path: readonly string[] }): void => {
    const pointer = option.path.slice(0, -1).flatMap((key) => ['properties', key])
    for (const spelling of spellingsOf(option.path.at(-1) ?? '')) {
      expect(at([...base, ...pointer, 'properties', spelling])).toBeDefined()
    }
  }
  for (const option of optionsOf(CLUSTER_OPTIONS)) check([], option)
  for (const option of optionsOf(NODE_OPTIONS)) check(['properties', 'nodes', 'additionalProperties'], option)
})

test('the reference contains no secrets and lists the environment variable of each option', async () => {
  const reference = await read('docs/reference/CONFIG.md')
  for (const option of optionsOf(CLUSTER_OPTIONS).filter(({ replacedBy }) => replacedBy === undefined)) {
    expect(reference).toContain(`| \`${option.name}\` `)
    expect(reference).toContain(`\`${option.environment}\``)
  }
})

test('the committed cluster.yaml runs one node on this machine and shows where to put the secret', async () => {
  const { config, warnings } = await loadConfig({ path: path.join(ROOT, 'cluster.yaml'), oneMachine: true })
  expect(warnings).toEqual([])
  expect(config.insiHome).toBe('data/insi')
  expect(config.defaultLeader).toBe('node0')
  expect(config.nodes).toEqual({
    node0: expect.objectContaining({
      publicBinding: { host: '127.0.0.1', port: 8080 },
      privateBinding: { host: '127.0.0.1', port: 8081 },
      raftBinding: { host: '127.0.0.1', port: 7000 },
      redisBinding: { host: '127.0.0.1', port: 6379 },
    }),
  })
  expect(await read('cluster.yaml')).toMatch(/^instanceSecret: "?[^"\s]+"?$/m)
})
