// Everything that opens, repairs or replaces the data of a stopped node. Start reading here.
//
// start:   a node opens its data. In a cluster, damaged data is copied from other members. A lone node salvages what is readable.
// repair:  the same for a lone node when something would be lost, so that an operator has to confirm it.
// recover: chooses one node after the quorum was lost, and turns it into a new cluster.
// restore: fills an empty directory from a backup. A drill does this to check the backup.
// replay:  does the same with an archived log, or makes a backup of an earlier point in time from it.
// found:   restores by itself where a new, empty cluster would start.
// store:   gives the archive the last writes of a node that stops.
export { freeSpace, isCuredByStart, openData } from './open-data.ts'
export { isSound, repairNode } from './repair-node.ts'
export type { Repair } from './repair-node.ts'
export type { LogRepair } from './repair-log.ts'
export { chooseSurvivor, parseReports } from './choose-survivor.ts'
export type { DiskReport } from './choose-survivor.ts'
export { describeDisk, recoverNode } from './recover-node.ts'
export type { Recovery } from './recover-node.ts'
export { restoreNode, restoredNode } from './restore-node.ts'
export { restorePlan } from './restore-from-log.ts'
export { Founder, adoptRestored } from './founder.ts'
export type { Retirement } from './founder.ts'
export { deleteRetired, retiredDirectory, settleReplacement, succeeded, writeReplacement } from './retired-data.ts'
export type { Held, ReplacementRecord } from './retired-data.ts'
export { drillLatest, drillRestore } from './restore-drill.ts'
export type { Scratch } from './restore-drill.ts'
export { stoppedLog } from './stopped-log.ts'
export { planReplay } from './replay-plan.ts'
export type { RestorePoint } from './replay-plan.ts'
export { replayLog } from './replay-log.ts'
export { knownKeysOf } from './revoke-tenants.ts'
export { leftoversIn } from './leftovers.ts'
export { CACHE_FILE } from './node-files.ts'
