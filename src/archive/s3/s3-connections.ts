// Sends the requests of the S3 library, also those for credentials, with our timeouts and with the user's proxy and certificates. The library
// reaches the metadata services of containers and machines by itself, so never through a proxy.
import { readFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import type { Readable } from 'node:stream'
import { ANSWER_TIMEOUT_MS } from '../../contract/limits.ts'
import { proxyFor } from './proxies.ts'
import type { Destination, ProxyChoice } from './proxies.ts'
import { ConnectionError } from './s3-errors.ts'
import type * as Library from './s3-sdk.ts'

const CONNECT_TIMEOUT_MS = 5_000
/** The maximum time without data in either direction. */
const SILENCE_TIMEOUT_MS = 60_000
/** The same for a part. A node cancels a backup that is not read for a while, so a part has to be sent again sooner. */
const PART_SILENCE_TIMEOUT_MS = ANSWER_TIMEOUT_MS / 3
/** Closes unused connections, and those on which a proxy does not open the tunnel. */
const IDLE_TIMEOUT_MS = 10_000
const PROXY_AUTHENTICATION_REQUIRED = 407

const BUNDLE_SETTING = 'AWS_CA_BUNDLE or ca_bundle'
const UNTRUSTED = /SELF_SIGNED|^UNABLE_TO_(GET_ISSUER|VERIFY)|^CERT_(UNTRUSTED|SIGNATURE_FAILURE)$/

type Handler = Pick<Library.NodeHttpHandler, 'handle'>

interface Route {
  readonly proxy: ProxyChoice | null
  /** The certificates to trust, as PEM. Null for those of Node.js. */
  readonly ca: string | null
}

export async function createRequestHandler(sdk: typeof Library): Promise<Handler> {
  const bundleFile = await sdk.loadConfig({
    environmentVariableSelector: (environment) => environment['AWS_CA_BUNDLE'] || undefined,
    configFileSelector: (profile) => profile['ca_bundle'],
    default: '',
  })()
  const handlers = new Map<string, Handler>()
  return {
    async handle(request, options) {
      // The file is read each time, because certificates are replaced while programs run.
      const ca = request.protocol === 'https:' && bundleFile !== '' ? await readBundle(bundleFile) : null
      const route = { ca, proxy: proxyFor(request) }
      const key = `${route.proxy?.url} ${ca}`
      const handler = handlers.get(key) ?? handlerFor(sdk, route)
      handlers.set(key, handler)
      const result = await handler.handle(request, options).catch((error: unknown) => {
        throw explained(error as Failure, request, route)
      })
      // Plain HTTP has no tunnel, so the proxy answers in place of the storage.
      const { body, statusCode } = result.response as { readonly body: Readable; readonly statusCode: number }
      if (route.proxy === null || statusCode !== PROXY_AUTHENTICATION_REQUIRED) return result
      body.destroy()
      throw refusalBy(route.proxy, request, statusCode)
    },
  }
}

async function readBundle(file: string): Promise<string> {
  const place = `the file ${file} in ${BUNDLE_SETTING}`
  const text = await readFile(file.replace(/^~(?=\/)/, homedir), 'utf8').catch((error: unknown) => {
    // Someone may have put the content there instead of a name, even with a private key.
    if (file.includes('-----BEGIN')) throw new ConnectionError(`${BUNDLE_SETTING} must be the name of a file`)
    throw new ConnectionError(`${place} cannot be read (${(error as Failure).code})`)
  })
  if (!/-----BEGIN (TRUSTED )?CERTIFICATE-----/.test(text))
    throw new ConnectionError(`${place} has no certificate in PEM format`)
  return text
}

function handlerFor(sdk: typeof Library, route: Route): Handler {
  const agents = route.proxy === null && route.ca === null ? null : agentsFor(route)
  const within = (socketTimeout: number) =>
    new sdk.NodeHttpHandler({ connectionTimeout: CONNECT_TIMEOUT_MS, socketTimeout, ...agents })
  const forParts = within(PART_SILENCE_TIMEOUT_MS)
  const forOthers = within(SILENCE_TIMEOUT_MS)
  return {
    handle(request, options) {
      // With our agents, the library does not wait for the 100 Continue. Asking for it can break a proxy's tunnel.
      if (agents !== null) delete request.headers['Expect']
      return ('partNumber' in request.query ? forParts : forOthers).handle(request, options)
    },
  }
}

/** If the library got only their options, it would send large uploads without them. */
function agentsFor({ ca, proxy }: Route) {
  const proxyEnv = { HTTP_PROXY: proxy?.url, HTTPS_PROXY: proxy?.url }
  const options = { keepAlive: true, timeout: IDLE_TIMEOUT_MS, proxyEnv }
  // The bundle may have an intermediate authority or the server's own certificate, without the root.
  const trust = ca === null ? {} : { ca, allowPartialTrustChain: true }
  // Imports would slow down the start of every program.
  const secureContext = process.getBuiltinModule('node:tls').createSecureContext(trust)
  return {
    httpAgent: new (process.getBuiltinModule('node:http').Agent)(options),
    httpsAgent: new (process.getBuiltinModule('node:https').Agent)({ ...options, secureContext }),
  }
}

/** Has a status if a proxy has refused a tunnel. */
type Failure = NodeJS.ErrnoException & { readonly statusCode?: number }

function explained(error: Failure, destination: Destination, { ca, proxy }: Route): Error {
  const { code = error.name, statusCode } = error
  if (UNTRUSTED.test(code)) {
    const problem = `the certificate of ${destination.hostname} is not trusted (${error.message.replace(/;.*/s, '')})`
    const advice =
      ca === null
        ? 'Set AWS_CA_BUNDLE to a file with its certificate authority'
        : `Add its certificate authority to the file in ${BUNDLE_SETTING}`
    const ofProxy = proxy?.url.startsWith('https:') ? `. For ${proxy.description}, set NODE_EXTRA_CA_CERTS` : ''
    return new ConnectionError(`${problem}. ${advice}${ofProxy}`)
  }
  if (proxy === null || /CERT|^AbortError$/.test(code)) return error
  if (statusCode !== undefined) return refusalBy(proxy, destination, statusCode)
  const isUnreachable = error instanceof AggregateError || ['connect', 'getaddrinfo'].includes(error.syscall ?? '')
  const problem = isUnreachable
    ? `${proxy.description} cannot be reached`
    : `${destination.hostname} does not respond through ${proxy.description}`
  return new ConnectionError(`${problem} (${code})`, { isTransient: true })
}

function refusalBy({ description }: ProxyChoice, { hostname }: Destination, status: number): ConnectionError {
  // Some proxies answer a wrong password with 401.
  if (status === PROXY_AUTHENTICATION_REQUIRED || status === 401) {
    return new ConnectionError(
      `${description} requires a valid user and password (HTTP ${status}). Write them as http://USER:PASSWORD@HOST:PORT`,
    )
  }
  return new ConnectionError(
    `${description} does not connect to ${hostname} (HTTP ${status}). To connect directly, add that host to NO_PROXY`,
    { isTransient: status >= 500 },
  )
}
