// Reads what a client needs from cluster.yaml: the nodes, their addresses and the instance secret. Does not validate the rest, because
// the server does that, and it would take as long as a request.
import { readFile } from 'node:fs/promises'
import path from 'node:path'
import { messageOf } from '../base/errors.ts'
import { fileTextOf } from '../base/file-text.ts'
import type { EndpointOptions } from '../client/options.ts'
import { dialedAddress, formatAddress, isLoopbackHost, parseAddress } from '../base/address.ts'
import { expandHome, resolvePath } from '../config/file-path.ts'
import { ownSecretPath } from '../config/own-secret.ts'
import { GENERATED_SECRET } from '../config/secret-strength.ts'
import type { Environment } from '../config/overrides.ts'
import { secretOf } from '../config/secret-text.ts'
import { readSource } from '../config/source-file.ts'
import type { SourceMap, SourceNode } from '../config/source-file.ts'
import { snakeCase, spellingsOf } from '../config/spelling.ts'
import { StartFailure } from './command.ts'

type Options = SourceMap['entries']

const LOAD_FAILED = 'Failed to load cluster configuration'
const CLIENT_FAILED = 'Failed to initialize API client from config'

/** The same as the server's default. A test compares them. */
export const INSI_HOME_DEFAULT = 'data/insi'

export interface ConfiguredCluster {
  /** Empty if neither the file nor the environment has one, or if it is generated and this user cannot read it. */
  readonly instanceSecret: string
  /** Why a generated secret cannot be read. */
  readonly secretProblem: string | undefined
  /** The secret in the file itself. Whoever wrote the file knows it. */
  readonly writtenSecret: string
  /** Empty if there are no nodes. */
  readonly defaultLeader: string
  readonly skipVerify: boolean
  /** PEM files with the nodes' certificates. Empty without TLS. Some may not exist on this machine. */
  readonly certificatePaths: readonly string[]
  /** By node ID, in the order of the file. */
  readonly endpoints: ReadonlyMap<string, EndpointOptions>
  /** The Raft address of each node by its ID. Nodes with an invalid address are left out. */
  readonly raftAddresses: ReadonlyMap<string, string>
}

/** Reads the file. Environment variables override it, as in the server. Throws StartFailure. */
export async function readClusterFile(filePath: string, environment: Environment): Promise<ConfiguredCluster> {
  const text = await read(filePath)
  const root = parse(filePath, text)
  const setting = (...names: readonly string[]): string => {
    const variable = `INSI_${names.map((name) => snakeCase(name).toUpperCase()).join('_')}`
    return environment[variable]?.trim() || textAt(root, names)
  }
  const pathSetting = (variable: string, names: readonly string[], otherwise: string): string => {
    const written = textAt(root, names) || otherwise
    return expandHome(environment[variable]?.trim() ?? '') || (written === '' ? '' : resolvePath(filePath, written))
  }
  const certificate = pathSetting('INSI_TLS_CERT', ['tls', 'cert'], '')
  const home = pathSetting('INSI_HOME', ['insiHome'], INSI_HOME_DEFAULT)
  const usesTls = setting('serverMustUseTLS') === 'true' || certificate !== ''
  const skipVerify = setting('clientSkipVerify') === 'true' || environment.INSI_SKIP_VERIFY === 'true'
  const endpoints = new Map<string, EndpointOptions>()
  const raftAddresses = new Map<string, string>()
  const section = optionAt(root, ['nodes'])
  const entries = section?.type === 'map' ? section.entries : []
  const nodes = new Map(entries.map(({ key, node }) => [key, node.type === 'map' ? node.entries : null]))
  // As in the server, environment variables can set the addresses of one node: the one in INSI_NODE_ID, even if it is not in the file,
  // or else the only one.
  const ownId = environment.INSI_NODE_ID || (nodes.size === 1 ? [...nodes.keys()][0] : '') || ''
  if (ownId !== '' && !nodes.has(ownId)) nodes.set(ownId, [])
  for (const [nodeId, node] of nodes) {
    if (node === null) continue
    const optionOf = (name: string): string => (nodeId === ownId ? setting(name) : '') || textAt(node, [name])
    endpoints.set(nodeId, endpointOf(nodeId, optionOf, { usesTls, skipVerify }))
    const raftAddress = raftAddressOf(optionOf)
    if (raftAddress !== undefined) raftAddresses.set(nodeId, raftAddress)
  }
  const secretVariable = (await readSecretFile(environment)) ?? environment.INSI_INSTANCE_SECRET
  const instanceSecret = secretOf(secretVariable ?? '') || textAt(root, ['instanceSecret'])
  return {
    writtenSecret: textAt(root, ['instanceSecret']),
    ...(instanceSecret === GENERATED_SECRET
      ? await generatedSecret(home)
      : { instanceSecret, secretProblem: undefined }),
    defaultLeader: setting('defaultLeader') || ([...endpoints.keys()][0] ?? ''),
    skipVerify,
    certificatePaths: usesTls ? certificatePaths(certificate, home, endpoints) : [],
    endpoints,
    raftAddresses,
  }
}

async function generatedSecret(home: string): Promise<Pick<ConfiguredCluster, 'instanceSecret' | 'secretProblem'>> {
  const file = ownSecretPath(home)
  try {
    const instanceSecret = await readFile(file, 'utf8')
    return { instanceSecret, secretProblem: instanceSecret === '' ? `${file} is empty` : undefined }
  } catch (error) {
    return { instanceSecret: '', secretProblem: messageOf(error) }
  }
}

// If no certificate is configured, each node creates its own in its data directory.
function certificatePaths(configured: string, home: string, endpoints: ReadonlyMap<string, unknown>): string[] {
  // These are the names in a Kubernetes Secret.
  if (path.basename(configured) === 'tls.crt') return [configured, path.join(path.dirname(configured), 'ca.crt')]
  if (configured !== '') return [configured]
  return [...endpoints.keys()].map((nodeId) => path.join(home, nodeId, 'tls', 'server.crt'))
}

async function read(filePath: string): Promise<string> {
  try {
    return fileTextOf(await readFile(filePath))
  } catch (error) {
    const hint = 'name the file with --config, or a node with --public or INSI_URL'
    throw new StartFailure(LOAD_FAILED, `failed to read config file ${filePath}: ${messageOf(error)}`, hint)
  }
}

function parse(filePath: string, text: string): Options {
  const { root, faults } = readSource(text)
  if (root?.type === 'map') return root.entries
  const reasons = faults.map(({ location, message }) =>
    location?.type === 'file' ? `line ${location.line}, column ${location.column}: ${message}` : message,
  )
  const reason = reasons.join('; ') || 'it is not a map of options'
  throw new StartFailure(LOAD_FAILED, `failed to unmarshal config data from ${filePath}: ${reason}`)
}

/** Reads the secret from the file in INSI_INSTANCE_SECRET_FILE. Container platforms mount secrets as files. */
export async function readSecretFile(environment: Environment): Promise<string | undefined> {
  const secretPath = environment.INSI_INSTANCE_SECRET_FILE
  if (secretPath === undefined || secretPath === '') return undefined
  try {
    return secretOf(await readFile(expandHome(secretPath), 'utf8'))
  } catch (error) {
    throw new StartFailure(LOAD_FAILED, `failed to read INSI_INSTANCE_SECRET_FILE: ${messageOf(error)}`)
  }
}

function endpointOf(
  nodeId: string,
  optionOf: (name: string) => string,
  { skipVerify, usesTls }: { readonly skipVerify: boolean; readonly usesTls: boolean },
): EndpointOptions {
  const clientDomain = optionOf('clientDomain')
  // Looking up `localhost` takes Node.js longer than the request itself. The name only matters for the certificate.
  const isNameNeeded = clientDomain !== 'localhost' || (usesTls && !skipVerify)
  const urlOf = (binding: string): string => {
    const address = parseAddress(optionOf(binding))
    if (address === undefined) throw new StartFailure(CLIENT_FAILED, `${binding} of node '${nodeId}' is not host:port`)
    const usesBinding = clientDomain === '' || (!isNameNeeded && isLoopbackHost(address.host))
    const dialed = usesBinding ? dialedAddress(address, null) : { ...address, host: clientDomain }
    return `${usesTls ? 'https' : 'http'}://${formatAddress(dialed)}`
  }
  return { publicUrl: urlOf('publicBinding'), privateUrl: urlOf('privateBinding') }
}

// The address that the server advertises: raftAdvertise, or raftBinding with a host that other nodes can connect to.
function raftAddressOf(optionOf: (name: string) => string): string | undefined {
  const address = parseAddress(optionOf('raftAdvertise') || optionOf('raftBinding'))
  return address && formatAddress(dialedAddress(address, optionOf('clientDomain') || null))
}

function optionAt(options: Options, [name = '', ...rest]: readonly string[]): SourceNode | undefined {
  const [found] = spellingsOf(name).flatMap((spelling) => options.filter(({ key }) => key === spelling))
  if (found === undefined || rest.length === 0) return found?.node
  return found.node.type === 'map' ? optionAt(found.node.entries, rest) : undefined
}

/** Empty if the option is not set, or if it is a list, which clients do not need. */
function textAt(options: Options, names: readonly string[]): string {
  const found = optionAt(options, names)
  const value = found?.type === 'value' ? found.value : undefined
  return typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean' ? String(value) : ''
}
