// A node loads this first. SIGUSR2 silently drops everything that it exchanges with its peers, until the next SIGUSR2. Only peers use TLS.
import { TLSSocket } from 'node:tls'

let cut: Set<TLSSocket> | null = null
process.on('SIGUSR2', () => {
  for (const socket of cut ?? []) socket.destroy()
  cut = cut === null ? new Set() : null
})

for (const name of ['push', 'write']) {
  const pass = Reflect.get(TLSSocket.prototype, name) as (...args: unknown[]) => boolean
  Reflect.set(TLSSocket.prototype, name, function (this: TLSSocket, ...args: unknown[]) {
    return cut?.add(this) !== undefined || pass.apply(this, args)
  })
}
