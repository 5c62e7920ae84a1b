// Keeps the firewall of the machine out of the measurement. With Docker, the kernel tracks each connection for two minutes after its end.
// A few rows fill that table, and it then drops new connections, whatever the server does.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { networkInterfaces } from 'node:os'

const TRACKING_PATH = '/proc/sys/net/netfilter/nf_conntrack_max'
const UNSHARE = ['--user', '--map-root-user', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh']

/** Restarts this program in its own network namespace if needed. Resolves with its exit code, or with null if it was not restarted. */
export async function runInOwnNetwork(): Promise<number | null> {
  if (!existsSync(TRACKING_PATH) || Object.keys(networkInterfaces()).join() === 'lo') return null
  if (spawnSync('unshare', [...UNSHARE, 'true']).status !== 0) {
    console.log('Connection tracking may drop connections. To avoid that, install iproute2 and allow unshare -rn.')
    return null
  }
  const words = [process.execPath, ...process.execArgv, ...process.argv.slice(1)]
  const [code] = await once(spawn('unshare', [...UNSHARE, ...words], { stdio: 'inherit' }), 'exit')
  return (code as number | null) ?? 1
}
