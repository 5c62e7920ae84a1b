// The message shown when the server is listening: its addresses, and the first steps. Never contains a secret.
import { insiVersion } from './version.ts'

export interface ListeningNode {
  readonly nodeId: string
  readonly publicUrl: string
  readonly privateUrl: string
  readonly opsUrl: string | null
  /** Null if the node does not listen for Redis clients. */
  readonly redisAddress: string | null
  readonly raftAddress: string
}

export interface BannerContext {
  /** Absolute path of the data directory. */
  readonly home: string
  /** The command to run insic, such as `npx insic --config my.yaml`. */
  readonly insicCommand: string
  /** The server uses its own certificate, so curl must not verify it. */
  readonly skipVerify: boolean
  readonly hasConsole: boolean
  /** The configuration has the key of a tenant. */
  readonly hasChosenKey: boolean
}

/** `nodes` must not be empty. */
export function bannerOf(nodes: readonly ListeningNode[], context: BannerContext): string {
  const [first] = nodes
  if (first === undefined) return ''
  const insic = context.insicCommand
  const publicUrl = reachable(first.publicUrl)
  const curl = context.skipVerify ? 'curl -k' : 'curl'
  return [
    `insid ${insiVersion()} is listening`,
    ...nodes.map(lineOf),
    `  data in ${context.home}`,
    '',
    ...(context.hasChosenKey
      ? ['In another terminal, set INSI_API_KEY to the key that you have chosen, then store a value with it:']
      : [
          'Create an API key in another terminal, then store a value with it:',
          `  export INSI_API_KEY=$(${insic} tenant ensure myapp --key-only)`,
        ]),
    `  ${insic} set user Alice`,
    '',
    'Read it over HTTP:',
    `  ${curl} -H "Authorization: Bearer $INSI_API_KEY" '${publicUrl}/db/api/v1/get?key=user'`,
    '',
    ...redisLines(first),
    ...(context.hasConsole ? [`Or open the console: ${reachable(first.privateUrl)}/`, ''] : []),
  ].join('\n')
}

/** Replaces a wildcard host with one that works on this machine. */
function reachable(url: string): string {
  return url.replace('//0.0.0.0:', '//127.0.0.1:').replace('//[::]:', '//[::1]:')
}

function lineOf(node: ListeningNode): string {
  const ops = node.opsUrl === null ? '' : `  ops ${node.opsUrl}`
  const redis = node.redisAddress === null ? '  no Redis port (see redisBinding)' : `  redis ${node.redisAddress}`
  return `  ${node.nodeId}  public ${node.publicUrl}  private ${node.privateUrl}${ops}  raft ${node.raftAddress}${redis}`
}

/** Only for a node for local programs. Others may use TLS or be in a container, whose ports have other numbers outside. */
function redisLines({ publicUrl, redisAddress }: ListeningNode): string[] {
  const port = /^127\.0\.0\.1:(\d+)$/.exec(redisAddress ?? '')?.[1]
  if (port === undefined || !publicUrl.startsWith('http:')) return []
  const option = port === '6379' ? '' : ` -p ${port}`
  return ['Or with a Redis client:', `  REDISCLI_AUTH=$INSI_API_KEY redis-cli${option} get user`, '']
}
