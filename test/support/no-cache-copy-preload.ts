// With TEST_REFUSES_CACHE set, a node that runs from source never gets a copy of the cache.
import { CacheFollower } from '../../src/cache/replication/follower.ts'

if (process.env['TEST_REFUSES_CACHE'] !== undefined) CacheFollower.prototype.onCopy = async () => false
