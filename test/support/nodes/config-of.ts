// Creates the configuration of a single-node cluster. `lines` are added to cluster.yaml, and all other options have their defaults.
import type { Config } from '../../../src/config/config.ts'
import { parseConfig } from '../../../src/config/load.ts'

const ANY_PORT = '127.0.0.1:0'
const NODES = `nodes:
  node0: { publicBinding: ${ANY_PORT}, privateBinding: ${ANY_PORT}, raftBinding: ${ANY_PORT}, opsBinding: ${ANY_PORT} }`
/** Recognized as random, because estimating how hard it is to guess another one takes long. */
export const SECRET = 'q8Vd3ZkT0xWm7RbYc1Hs5NjLf9PgUe2KaXo6QiMt4Bw'

export function configOf(lines = '', secret = SECRET): Config {
  return parseConfig(`instanceSecret: ${secret}\n${lines}\n${NODES}\n`, { path: 'cluster.yaml' }).config
}
