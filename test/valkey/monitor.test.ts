// Compares the lines of MONITOR with those of Valkey.
import { RedisClient } from '../support/connections/redis-client.ts'
import { eventually } from '../support/eventually.ts'
import { ROOT_KEY } from '../support/nodes/http-node.ts'
import { RedisNode } from '../support/nodes/redis-node.ts'
import { startValkey } from './valkey.ts'

const LINES = `get a; NOSUCH a; GET; LPUSH a 1; SELECT 2; MULTI; INCR n; PING; SADD s 1; EXEC; RPUSH l 1; BLPOP l 0; BLPOP l 0.01;
  EVAL return(1) 1 a b; PUBLISH news 1; CONFIG GET databases; SLOWLOG LEN; CLIENT SETNAME a; CLIENT LIST; AUTH default ${ROOT_KEY};
  EVAL redis.call('get','a')redis.pcall('LPUSH','n',1)redis.pcall('get')redis.pcall('auth','a')redis.call('select',3)redis.call('publish','a',1) 0;
  MULTI; EVAL redis.call('incr','n') 0; GET n; EXEC; HELLO 2 AUTH default ${ROOT_KEY}; ECHO end`

async function linesAt(port: number, version: number): Promise<string[]> {
  const [client, monitor] = [await RedisClient.open(port, ROOT_KEY), await RedisClient.open(port, ROOT_KEY)]
  expect(await monitor.sendAll([['HELLO', version], ['MONITOR']])).toEqual([expect.anything(), 'OK'])
  await client.send('SET', 'a', Buffer.from(Array.from({ length: 256 }, (_, byte) => byte)))
  for (const line of LINES.split(';')) await client.line(line.trim())
  const lines = monitor.others as string[]
  await eventually('the last line arrives', () => lines.at(-1)?.endsWith('"end"') || undefined)
  const own = new RegExp(String.raw`^\d{10}\.\d{6} (\[\d+) 127\.0\.0\.1:${client.socket.localPort}\]`)
  for (const one of [client, monitor]) one.close()
  return lines.map((one) => one.replace(own, '$1]').replace(/^\d{10}\.\d{6} (?=\[\d+ lua\])/, ''))
}

test.each([2, 3])('a monitor gets the same lines in RESP%i', async (version) => {
  const [node, valkey] = [await RedisNode.start(), await startValkey('--requirepass', ROOT_KEY)]
  try {
    expect(await linesAt(node.port, version)).toEqual(await linesAt(valkey.port, version))
  } finally {
    valkey.child.kill()
    await node.stop()
  }
})
