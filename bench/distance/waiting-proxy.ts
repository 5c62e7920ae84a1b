// Gives any client of Valkey the guarantee of Insi: adds `WAIT` after the commands that have arrived, and holds their replies until then.
// It runs next to Valkey. Arguments: its own port, and that of Valkey.
import { connect, createServer } from 'node:net'

const WAIT = Buffer.from('*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n')
const [MULTI, EXEC] = ['*1\r\n$5\r\nmulti\r\n', '*1\r\n$4\r\nexec\r\n']
const isBoundary = (command: Buffer): boolean =>
  command.length <= MULTI.length && [MULTI, EXEC].includes(String(command).toLowerCase())
const [ownPort = 0, port = 0] = process.argv.slice(2).map(Number)

/** Where the value that begins at `start` ends. Infinity if it is incomplete. */
function endOf(bytes: Buffer, start: number): number {
  let end = start < bytes.length ? bytes.indexOf(10, start) + 1 : 0
  if (end === 0) return Infinity
  const type = bytes.toString('latin1', start, start + 1)
  const count = Number(bytes.toString('latin1', start + 1, end - 2))
  if ('$='.includes(type) && count >= 0) end += count + 2
  if ('*~%'.includes(type))
    for (let left = type === '%' ? 2 * count : count; left > 0; left -= 1) end = endOf(bytes, end)
  return end > bytes.length ? Infinity : end
}

/** Returns a listener that appends complete values to `values`. */
function collecting(values: Buffer[], then: () => void): (chunk: Buffer) => void {
  let rest: Buffer = Buffer.alloc(0)
  return (chunk) => {
    rest = Buffer.concat([rest, chunk])
    for (let end = endOf(rest, 0); end !== Infinity; end = endOf(rest, 0)) {
      values.push(rest.subarray(0, end))
      rest = rest.subarray(end)
    }
    then()
  }
}

createServer({ noDelay: true }, (client) => {
  const server = connect({ host: '127.0.0.1', port, noDelay: true })
  const [commands, replies]: [Buffer[], Buffer[]] = [[], []]
  let sentCount = 0
  const advance = (): void => {
    if (sentCount > 0 && replies.length > sentCount) {
      client.write(Buffer.concat(replies.splice(0).slice(0, -1)))
      sentCount = 0
    }
    // In a transaction, WAIT would only be queued.
    const isInTransaction = commands.findLast(isBoundary)?.length === MULTI.length
    if (sentCount > 0 || commands.length === 0 || isInTransaction) return
    sentCount = commands.length
    server.write(Buffer.concat([...commands.splice(0), WAIT]))
  }
  client.on('data', collecting(commands, advance)).on('close', () => server.destroy())
  server.on('data', collecting(replies, advance)).on('close', () => client.end(Buffer.concat(replies)))
  for (const socket of [client, server]) socket.on('error', () => socket.destroy())
}).listen(ownPort, '127.0.0.1', () => process.send?.('listening'))
