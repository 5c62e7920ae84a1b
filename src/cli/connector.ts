// Creates clients from flags and environment variables. Direct mode connects to one address, config mode to the nodes in cluster.yaml.
import { withoutPasswords } from '../base/address-passwords.ts'
import { isLoopbackHost } from '../base/address.ts'
import { systemClock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { HAS_SOFT_LIMITS } from '../client/options.ts'
import type { ApiKey, ClientOptions, EndpointOptions } from '../client/options.ts'
import { tokenFile } from '../client/token-file.ts'
import { HttpClient } from '../client/transport/http.ts'
import { NodeTransport } from '../client/transport/node-transport.ts'
import { NodeTrust } from '../client/transport/node-trust.ts'
import type { Transport } from '../client/transport/transport.ts'
import { CONFIG_PATH_DEFAULT, findConfig, expandHome } from '../config/file-path.ts'
import type { Environment } from '../config/overrides.ts'
import { apiKeyIn, secretOf } from '../config/secret-text.ts'
import { OPERATOR_KEY } from '../contract/key-shapes.ts'
import type { ConfiguredCluster } from './cluster-file.ts'
import { CommandFailure, StartFailure } from './command.ts'
import type { Access } from './command.ts'
import type { GlobalOptions } from './command-line.ts'

const CONFIG_CLIENT_FAILED = 'Failed to initialize API client from config'
const DIRECT_CLIENT_FAILED = 'Failed to initialize API client without config'
const LOOPBACK_HOSTS = ['localhost', '127.0.0.1', '::1', '[::1]']
const NO_KEY = 'no API key is set'
const KEY_HINT = 'set INSI_API_KEY to your key, or save it with insic context add. To use the root key, add --root'

/** A person is waiting, so retry only long enough for an election, and report rate limits immediately. */
const RETRY = { roundsMax: 5, backoffMinMs: 100, backoffMaxMs: 800, retryAfterMaxMs: 0 }
/** Longer than the timeout of a request, so that one to a dead machine is repeated. */
const TOTAL_TIMEOUT_MS = 14_000
/** For commands that take a while anyway. */
const PATIENT_RETRY = { roundsMax: 1_000, backoffMinMs: 100, backoffMaxMs: 2_000, retryAfterMaxMs: 60_000 }
/** The server forgets idempotency keys after two minutes. */
const PATIENT_TIMEOUT_MS = 100_000
const SOFT_LIMITS = { [HAS_SOFT_LIMITS]: true }

interface ConnectorOptions {
  /** See CliCommand. */
  readonly isPatient: boolean
  /** The address and API key come from a context. The key can be the root key. */
  readonly hasContext: boolean
  /** See ClientOptions. */
  readonly onServerTiming: ClientOptions['onServerTiming']
}

const apiKeyOf = ({ INSI_API_KEY: written = '' }: Environment): string => apiKeyIn(written) ?? secretOf(written)
export const hasOperatorKey = (environment: Environment): boolean => OPERATOR_KEY.test(apiKeyOf(environment))

/** Where to connect, without the API key. */
export class Connector {
  readonly #globals: GlobalOptions
  readonly #environment: Environment
  readonly #options: ConnectorOptions
  #isOperator = false
  #endpoints: readonly EndpointOptions[] = []
  #file: ConfiguredCluster | undefined
  #transport: Transport | undefined

  /** Throws CommandFailure when the flags contradict each other. */
  constructor(globals: GlobalOptions, environment: Environment, options: ConnectorOptions) {
    this.#options = options
    this.#globals = globals
    this.#environment = environment
    // Existing scripts can pass the default path in direct mode.
    if (this.#isDirect() && (globals.configPath ?? CONFIG_PATH_DEFAULT) !== CONFIG_PATH_DEFAULT) {
      throw new CommandFailure([
        'Error: Cannot use --config flag with --public/--private or INSI_PUBLIC_ADDRESS/INSI_PRIVATE_ADDRESS',
      ])
    }
  }

  get hasContext(): boolean {
    return this.#options.hasContext
  }

  get hasTokenFile(): boolean {
    return apiKeyOf(this.#environment) === '' && Boolean(this.#environment.INSI_TOKEN_FILE)
  }

  /** Whether the client of the command has an operator key. */
  get isOperator(): boolean {
    return this.#isOperator
  }

  /** Creates the client for a command with this access. Throws StartFailure. */
  async client(access: Access): Promise<HttpClient> {
    return this.clientWithKey(await this.#apiKey(access))
  }

  /** Creates a client for any API key. Throws StartFailure. */
  async clientWithKey(apiKey: ApiKey): Promise<HttpClient> {
    const { isPatient, onServerTiming } = this.#options
    const destination = this.#isDirect() ? this.#directDestination() : await this.#configuredDestination()
    await this.#checkRecipients(destination.endpoints, apiKey)
    this.#endpoints = destination.endpoints
    try {
      return new HttpClient({
        ...destination,
        apiKey,
        retry: isPatient ? PATIENT_RETRY : RETRY,
        totalTimeoutMs: isPatient ? PATIENT_TIMEOUT_MS : TOTAL_TIMEOUT_MS,
        ...SOFT_LIMITS,
        onServerTiming,
        consistency: this.#globals.consistency,
      })
    } catch (error) {
      throw this.#failure((error as Error).message)
    }
  }

  /** Creates a client for one configured node, with the root key. Throws StartFailure or CommandFailure. */
  async clientOfNode(nodeId: string, command: string, { isOwn = false } = {}): Promise<HttpClient> {
    const configNeeded = `Error: ${command} command requires --config with a valid cluster configuration file`
    if (this.#isDirect()) throw new CommandFailure([configNeeded])
    // A long-running command can meet nodes that were added after it has read the file.
    if (this.#file?.endpoints.has(nodeId) === false) this.#file = undefined
    const file = await this.#clusterFile().catch((error: unknown) => {
      if (!(error instanceof StartFailure)) throw error
      throw new CommandFailure([configNeeded], { log: { level: 'ERROR', message: error.detail } })
    })
    const endpoint = file.endpoints.get(nodeId)
    if (endpoint === undefined) throw new CommandFailure([`Error: node ID '${nodeId}' not found in configuration`])
    const apiKey = this.#isOperator ? apiKeyOf(this.#environment) : await this.rootKey()
    await this.#checkRecipients([endpoint], apiKey)
    return new HttpClient({
      endpoints: [endpoint],
      apiKey,
      transport: isOwn ? configuredTransport(file, true) : (this.#transport ??= configuredTransport(file)),
      followRedirects: false,
      retry: RETRY,
      totalTimeoutMs: TOTAL_TIMEOUT_MS,
    })
  }

  /** The Raft address of a node, or undefined if it is not configured. */
  async raftAddressOf(nodeId: string): Promise<string | undefined> {
    return (await this.#clusterFile()).raftAddresses.get(nodeId)
  }

  /** Reads the file again, because the reconciler changes it. */
  async countNodes(): Promise<number> {
    return (await this.#readClusterFile()).endpoints.size
  }

  /** Derives the root key. Throws StartFailure if there is no secret. */
  async rootKey(): Promise<string> {
    const secret = await this.#instanceSecret()
    if (secret !== '') return (await import('../contract/root-key.ts')).rootKeyOf(secret)
    if (this.#isDirect()) {
      throw this.#failure('INSI_INSTANCE_SECRET environment variable is required when using --root without config')
    }
    const { secretProblem } = await this.#clusterFile()
    if (secretProblem === undefined) throw this.#failure('instanceSecret is missing in config')
    throw this.#failure(
      `cannot read the generated instance secret: ${secretProblem}`,
      'start the node first, and run insic as the same user',
    )
  }

  /** A hint about the most likely mistake in the address, for requests without a response. */
  addressHint(failure: string): string | undefined {
    if (failure.includes('ECONNREFUSED')) {
      const where = this.#isDirect() ? ', or give its address in INSI_URL or with --public and --private' : ''
      return `nothing listens on this port. ${this.unusedUrlHint() ?? `Start the node${where}`}`
    }
    const notRedis = 'insic needs the public port (8080 by default), not the one for Redis clients'
    if (failure.includes('Parse Error')) return `this port does not speak HTTP. ${notRedis}`
    if (!this.#isDirect() || /ENOTFOUND|EAI_AGAIN/.test(failure)) return undefined
    const address = this.#address('public') || this.#address('private')
    // The port for Redis clients and one with TLS both close the connection.
    const ifClosed = /hang up|ECONNRESET/.test(failure) ? [notRedis] : []
    if (/^https?:\/\//.test(address)) return ifClosed[0]
    const scheme = this.#directDestination().endpoints[0]?.publicUrl.startsWith('https:')
      ? `the address has no scheme, so TLS was tried; for a plain server write http://${address}`
      : `the address has no scheme, so plain HTTP was tried; for a server with TLS write https://${address}`
    return [...ifClosed, scheme].join('. Also, ')
  }

  /** Undefined unless a file or context that insic has found by itself leads to other nodes than INSI_URL. */
  unusedUrlHint(): string | undefined {
    const { configPath, contextName } = this.#globals
    const urls = this.#environment.INSI_URL
    const isChosen = this.hasContext ? contextName !== '' : this.#isDirect() || configPath !== undefined
    if (!urls || isChosen) return undefined
    const used = [...(this.#file?.endpoints.values() ?? this.#endpoints)].map(({ publicUrl }) =>
      hostAndPortOf(publicUrl),
    )
    if (urls.split(',').some((url) => used.includes(hostAndPortOf(url)))) return undefined
    const source = this.hasContext ? 'The current context' : findConfig()
    return `${source} takes precedence over INSI_URL. To use that URL, set INSI_PUBLIC_ADDRESS to it`
  }

  #isDirect(): boolean {
    return this.#address('public') !== '' || this.#address('private') !== ''
  }

  #address(listener: 'public' | 'private'): string {
    const flag = listener === 'public' ? this.#globals.publicAddress : this.#globals.privateAddress
    if (flag !== '') return flag
    return this.#environment[listener === 'public' ? 'INSI_PUBLIC_ADDRESS' : 'INSI_PRIVATE_ADDRESS'] ?? ''
  }

  #directDestination(): Omit<ClientOptions, 'apiKey'> {
    const skipVerify = this.#environment.INSI_SKIP_VERIFY === 'true'
    const publicAddress = this.#address('public') || this.#address('private')
    // The parts of a password with a comma must not be taken for nodes.
    if (/,(?! *https?:\/\/)/.test(publicAddress) && withoutPasswords(publicAddress, [publicAddress]) !== publicAddress)
      throw this.#failure('a URL must not contain credentials; pass the key separately')
    // INSI_URL can list several nodes.
    const endpoints = publicAddress.split(',').map((address): EndpointOptions => ({
      publicUrl: urlOf(address.trim(), { skipVerify }),
      privateUrl: urlOf(this.#address('private') || address.trim(), { skipVerify }),
    }))
    // In config mode, all nodes are nearby, so there is no proxy.
    const proxyEnv = withoutLocalProxy(this.#environment)
    const transport = new NodeTransport({ clock: systemClock, skipVerify, proxyEnv })
    return { endpoints, transport, followRedirects: false }
  }

  async #configuredDestination(): Promise<Omit<ClientOptions, 'apiKey'>> {
    const file = await this.#clusterFile()
    const { target } = this.#globals
    const first = target === '' ? file.defaultLeader : target
    if (first === '') {
      throw this.#failure('targetNodeID is empty and no DefaultLeader is set in config')
    }
    const endpoint = file.endpoints.get(first)
    if (endpoint === undefined) {
      const known = `the configuration has ${[...file.endpoints.keys()].join(', ') || 'no nodes'}`
      throw this.#failure(`node ID '${first}' not found in configuration`, known)
    }
    const others = target === '' ? [...file.endpoints.values()].filter((other) => other !== endpoint) : []
    return {
      endpoints: [endpoint, ...others],
      transport: (this.#transport ??= configuredTransport(file)),
      followRedirects: target === '',
    }
  }

  /** Anyone can put a cluster.yaml into a directory, for example a repository that is cloned. It must not receive the user's keys. */
  async #checkRecipients(endpoints: readonly EndpointOptions[], apiKey: ApiKey): Promise<void> {
    const file = this.#globals.configPath ?? findConfig()
    if (this.#isDirect() || this.#globals.configPath !== undefined || file.startsWith('/')) return
    const urls = endpoints.flatMap(({ privateUrl = '', publicUrl }) => [publicUrl, privateUrl])
    const hosts = urls.flatMap((url) => URL.parse(url) ?? []).map(hostOf)
    const other = hosts.find((host) => !isLoopbackHost(host))
    if (other === undefined) return
    const { rootKeyOf } = await import('../contract/root-key.ts')
    if (apiKey === rootKeyOf((await this.#clusterFile()).writtenSecret)) return
    throw this.#failure(
      `${file} in the current directory would send your key to ${other}`,
      `if you trust this file, write --config ${file} before the command`,
    )
  }

  async #apiKey(access: Access): Promise<ApiKey> {
    const apiKey = apiKeyOf(this.#environment)
    this.#isOperator =
      hasOperatorKey(this.#environment) && !(this.#globals.isRoot && (await this.#instanceSecret()) !== '')
    if (this.#isOperator) return apiKey
    const isRootInContext = this.hasContext && (await this.#instanceSecret()) === ''
    if (this.#globals.isRoot) return isRootInContext ? apiKey : this.rootKey()
    if (access === 'implied-root' && (apiKey === '' || (await this.#instanceSecret()) !== '')) return this.rootKey()
    if (apiKey !== '') return apiKey
    if (this.#environment.INSI_TOKEN_FILE) return this.#tokensIn(this.#environment.INSI_TOKEN_FILE)
    if (this.#isDirect()) {
      const detail = 'INSI_API_KEY environment variable is not set and --root flag is not provided'
      throw this.#failure(detail, KEY_HINT, NO_KEY)
    }
    // If the file cannot be read, that is the more helpful error.
    await this.#clusterFile()
    throw this.#failure('apiKey is empty and --root flag is not set', KEY_HINT, NO_KEY)
  }

  /** Reads the file once, so that a wrong path fails without retries. */
  async #tokensIn(path: string): Promise<ApiKey> {
    const read = tokenFile(path)
    await read().catch((error: unknown) => {
      throw this.#failure(messageOf(error), 'set INSI_TOKEN_FILE to the path of a file that contains only the token')
    })
    return read
  }

  async #instanceSecret(): Promise<string> {
    if (this.#isDirect()) {
      const inFile =
        this.#environment.INSI_INSTANCE_SECRET_FILE === undefined
          ? undefined
          : await (await import('./cluster-file.ts')).readSecretFile(this.#environment)
      return secretOf(inFile ?? this.#environment.INSI_INSTANCE_SECRET ?? '')
    }
    return (await this.#clusterFile()).instanceSecret
  }

  #failure(detail: string, hint?: string, explanation?: string): StartFailure {
    return new StartFailure(this.#isDirect() ? DIRECT_CLIENT_FAILED : CONFIG_CLIENT_FAILED, detail, hint, explanation)
  }

  async #clusterFile(): Promise<ConfiguredCluster> {
    return (this.#file ??= await this.#readClusterFile())
  }

  // Loaded only in config mode: reading YAML takes about half as long as a request.
  async #readClusterFile(): Promise<ConfiguredCluster> {
    const { readClusterFile } = await import('./cluster-file.ts')
    return readClusterFile(expandHome(this.#globals.configPath ?? findConfig()), this.#environment)
  }
}

/** The environment, changed so that this machine is never reached through a proxy. */
function withoutLocalProxy(environment: Environment): Environment {
  const others = environment.no_proxy ?? environment.NO_PROXY ?? []
  return { ...environment, no_proxy: [others, LOOPBACK_HOSTS].flat().join(',') }
}

function configuredTransport({ certificatePaths, skipVerify }: ConfiguredCluster, trustsOwnAddress = false): Transport {
  const trust = new NodeTrust({
    clock: systemClock,
    read: () => certificatePaths.flatMap(readIfPossible),
    trustsOwnAddress,
  })
  return new NodeTransport({ clock: systemClock, skipVerify, trust })
}

function readIfPossible(file: string): string[] {
  try {
    return [process.getBuiltinModule('node:fs').readFileSync(file, 'utf8')]
  } catch {
    return []
  }
}

/**
 * Converts an address to a URL. If it has no scheme, loopback addresses with a port use plain HTTP, and all others use TLS. Port 443 and
 * INSI_SKIP_VERIFY=true also mean TLS.
 */
export function urlOf(address: string, options: { readonly skipVerify: boolean }): string {
  // Another scheme must not be taken for the host.
  if (address.includes('://')) return address
  const url = URL.parse(`https://${address}`)
  if (url === null) return address
  const hasPlainPort = /:\d+$/.test(address) && url.port !== ''
  if (hasPlainPort && isLoopbackHost(hostOf(url)) && !options.skipVerify) return `http://${address}`
  return `https://${address}`
}

/** The same for all names of this machine. */
function hostAndPortOf(address: string): string {
  const url = URL.parse(urlOf(address.trim(), { skipVerify: false }))
  if (url === null) return address
  return isLoopbackHost(hostOf(url)) ? `localhost:${url.port}` : url.host
}

function hostOf(url: URL): string {
  return url.hostname.replace(/^\[(.*)\]$/, '$1')
}
