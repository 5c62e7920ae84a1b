// The default options of a replica.
import { FIXED_OPTIONS } from '../../../src/replication/replica-options.ts'
import { COMMAND_VERSION } from '../../../src/state/commands/command-codec.ts'
import { configOf } from './config-of.ts'

const { raft, limits } = configOf()

export const REPLICA_DEFAULTS = { ...FIXED_OPTIONS, ...raft, ...limits, commandVersion: COMMAND_VERSION }
