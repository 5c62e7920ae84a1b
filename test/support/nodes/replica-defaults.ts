// The default options of a replica.
import { FIRST_COMMAND_VERSION } from '../../../src/replication/membership/command-versions.ts'
import { FIXED_OPTIONS } from '../../../src/replication/replica-options.ts'
import { configOf } from './config-of.ts'

const { raft, limits } = configOf()

export const REPLICA_DEFAULTS = { ...FIXED_OPTIONS, ...raft, ...limits, commandVersion: FIRST_COMMAND_VERSION }
