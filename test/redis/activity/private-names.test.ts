// With the options of the examples, nothing shows the name of a key without a login.
import { readFileSync } from 'node:fs'
import { parse } from 'yaml'
import { ROUTES } from '../../../src/contract/routes.ts'
import { metricsSourcesOf } from '../../support/nodes/metrics-sources.ts'
import { RedisNode } from '../../support/nodes/redis-node.ts'

test.each(['cluster.yaml', 'examples/cluster.yaml'])('with %s, no route does', async (file) => {
  const text = readFileSync(new URL(`../../../${file}`, import.meta.url), 'utf8')
  const { metrics = {} } = parse(text) as { metrics?: object }
  const node = await RedisNode.start({ config: `metrics: ${JSON.stringify(metrics)}` })
  try {
    node.http.metrics.readFrom(metricsSourcesOf(node.http))
    const client = await node.connect(await node.http.createKey('shop'))
    for (const line of ['RPUSH inbox:alice@example.com a b', 'BLPOP inbox:alice@example.com 1']) await client.line(line)
    const shown = []
    for (const listener of ['public', 'private', 'ops'] as const) {
      for (const { path } of ROUTES.filter(({ methods }) => methods.includes('GET'))) {
        const answer = await node.http.call(listener, path === '/readyz' ? `${path}?verbose` : path)
        if (answer.text.includes('inbox:alice')) shown.push(`${listener} ${path}`)
      }
    }
    expect(shown).toEqual([])
  } finally {
    await node.stop()
  }
})
