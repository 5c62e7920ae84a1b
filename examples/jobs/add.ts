// Adds a BullMQ job for each URL: node examples/jobs/add.ts https://example.com https://example.org
import { Queue } from 'bullmq'
import { connection, queueName } from './queue.ts'

const queue = new Queue<string>(queueName, { connection })
// By default, BullMQ keeps completed jobs forever, and they count toward the disk quota.
const options = { attempts: 3, backoff: 1_000, removeOnComplete: true }
for (const url of process.argv.slice(2)) await queue.add('fetch', url, options)
await queue.close()
