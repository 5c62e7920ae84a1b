// With TEST_REFUSES_CACHE set, a node that runs from source never gets a copy of the cache.
import { CacheBackup } from '../../src/cache/replication/backup.ts'

if (process.env['TEST_REFUSES_CACHE'] !== undefined) CacheBackup.prototype.onCopy = async () => false
