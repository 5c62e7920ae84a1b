// Creates configuration files with a new random secret: for `insid --new-cfg PATH`, and for a node that is started without one.
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import path from 'node:path'
import { formatAddress } from '../../base/address.ts'
import { messageOf } from '../../base/errors.ts'
import { makeDirectory, syncDirectoryIfPossible } from '../../base/files.ts'
import { ConfigError } from '../../config/faults.ts'
import { OWN_CONFIG_PATH } from '../../config/file-path.ts'
import { randomSecret } from '../../config/own-secret.ts'

/** Private, because the file contains the secret. */
const FILE_MODE = 0o600
const DIRECTORY_MODE = 0o755

interface Sample {
  readonly introduction: string
  readonly home: string
  /** The options of each node, starting with node0. */
  readonly nodes: readonly Readonly<Record<string, string>>[]
  readonly ending: string
}

/** Comments for the first node. */
const MEANINGS: Readonly<Record<string, string>> = {
  publicBinding: 'For applications: values, cache and events.',
  privateBinding: 'For administration, health checks (/livez, /readyz) and metrics (/metrics).',
  raftBinding: 'For the other nodes of the cluster.',
  redisBinding: 'For Redis clients.',
}

function yamlOf({ introduction, home, nodes, ending }: Sample): string {
  const lines = nodes.flatMap((node, at) => [
    `  node${at}:`,
    ...Object.entries(node).flatMap(([name, value]) => [
      ...(at === 0 && name in MEANINGS ? [`    # ${MEANINGS[name]}`] : []),
      `    ${name}: ${value}`,
    ]),
  ])
  return `${introduction}
# Keep this file private, because anyone who can read the secret has full access.
instanceSecret: ${randomSecret()}

# The node that creates the cluster when it starts for the first time.
defaultLeader: node0

# Data directory. Each node has its own directory in it.
insiHome: ${home}

nodes:
${lines.join('\n')}
${ending}`
}

const localNode = (
  raftPort: number,
  privatePort: number,
  publicPort: number,
  redisPort: number,
): Readonly<Record<string, string>> => ({
  raftBinding: `127.0.0.1:${raftPort}`,
  privateBinding: `127.0.0.1:${privatePort}`,
  publicBinding: `127.0.0.1:${publicPort}`,
  redisBinding: `127.0.0.1:${redisPort}`,
  clientDomain: 'localhost',
})

const threeNodes = (insidCommand: string, filePath: string): Sample => ({
  introduction: `# A cluster of three nodes on this machine:
#
#     ${insidCommand} --host --config ${filePath}          run all nodes
#     ${insidCommand} --as node1 --config ${filePath}      run one node
#
# Use the same file for all nodes.
# On several machines, bind to addresses that the others can reach, and set raftAdvertise: host:port for each node.
`,
  home: 'data/insi',
  // Existing scripts expect these ports.
  nodes: [localNode(7000, 8080, 7001, 6379), localNode(7002, 8081, 7003, 6380), localNode(7004, 8082, 7005, 6381)],
  ending: `
# To use TLS on the listeners for HTTP and Redis clients of all nodes:
# tls:
#   cert: keys/server.crt
#   key: keys/server.key
# If you do not have a certificate, each node can generate its own:
# serverMustUseTLS: true
# clientSkipVerify: true

# Addresses and networks that are allowed to connect. Empty means everyone.
permittedIPs: []
`,
})

const singleNode = (host: string): Sample => ({
  introduction: '# A single node. docs/reference/CONFIG.md describes all options.\n',
  home: '.',
  nodes: [
    {
      publicBinding: formatAddress({ host, port: 8080 }),
      privateBinding: formatAddress({ host, port: 8081 }),
      raftBinding: '127.0.0.1:7000',
      redisBinding: formatAddress({ host, port: 6379 }),
    },
  ],
  ending: '',
})

/** Fails if the file exists. It is synced, because the data is useless without the secret. */
async function create(filePath: string, sample: Sample): Promise<void> {
  await makeDirectory(path.dirname(filePath), DIRECTORY_MODE)
  await writeFile(filePath, yamlOf(sample), { flag: 'wx', mode: FILE_MODE, flush: true })
  await syncDirectoryIfPossible(path.dirname(filePath))
}

/** Creates OWN_CONFIG_PATH for a node that listens on `host`, unless it exists. Throws ConfigError. */
export async function ensureOwnConfig(host: string): Promise<void> {
  try {
    await create(OWN_CONFIG_PATH, singleNode(host))
    process.stdout.write(`Created ${OWN_CONFIG_PATH} with a new secret.\n`)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST' && existsSync(OWN_CONFIG_PATH)) return
    const hint = 'Start insid in a directory where it can store data.'
    throw new ConfigError(OWN_CONFIG_PATH, [{ location: null, message: messageOf(error), hint }])
  }
}

/** Writes the file. Fails if it already exists. Returns the exit code. */
export async function writeNewConfig(filePath: string, insidCommand: string): Promise<number> {
  try {
    await create(filePath, threeNodes(insidCommand, filePath))
  } catch (error) {
    const exists = (error as NodeJS.ErrnoException).code === 'EEXIST'
    const reason = exists ? 'it already exists, and its secret would be lost. Choose another path.' : messageOf(error)
    process.stderr.write(`insid: cannot write ${filePath}: ${reason}\n`)
    return 1
  }
  process.stdout.write(
    `Wrote ${filePath} with a new secret. Start its nodes with:\n  ${insidCommand} --host --config ${filePath}\n`,
  )
  return 0
}
