// Counts visits with the HTTP API, without any library. examples/compose.yaml runs it.
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'

const { INSI_API_KEY, INSI_API_KEY_FILE, INSI_URL = 'http://localhost:8080', PORT = '8000' } = process.env
const apiKey = INSI_API_KEY_FILE === undefined ? INSI_API_KEY : readFileSync(INSI_API_KEY_FILE, 'utf8').trim()

async function countVisit() {
  const response = await fetch(`${INSI_URL}/db/api/v1/bump`, {
    method: 'POST',
    headers: { authorization: `Bearer ${apiKey}`, 'content-type': 'application/json' },
    body: JSON.stringify({ key: 'visits', value: '1' }),
  })
  if (!response.ok) throw new Error(await response.text())
  return (await response.json()).data
}

const server = createServer(({ url }, response) => {
  if (url !== '/') response.writeHead(404).end()
  else
    countVisit().then(
      (visits) => response.end(`Visits: ${visits}\n`),
      (error) => response.writeHead(503).end(`${error}\n`),
    )
})
server.listen(Number(PORT), () => console.log(`Open http://localhost:${PORT}`))
