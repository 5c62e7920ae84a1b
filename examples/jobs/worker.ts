// Fetches the pages that add.ts adds. Start as many workers as you like: node examples/jobs/worker.ts
//
// If a worker crashes, another one takes over its job when its lock has expired. So write jobs that can safely run twice.
import { Worker } from 'bullmq'
import type { Job } from 'bullmq'
import { connection, queueName } from './queue.ts'

const lockMs = Number(process.env['LOCK_MS'] ?? 30_000)

async function fetchPage({ data: url }: Job<string>): Promise<void> {
  const response = await fetch(url)
  if (!response.ok) throw new Error(`${url} responded with ${response.status}`)
  console.log(`${url} has ${(await response.text()).length} characters`)
}

const worker = new Worker(queueName, fetchPage, { connection, lockDuration: lockMs, stalledInterval: lockMs })
worker.on('failed', (job, error) => console.error(`Attempt ${job?.attemptsMade} failed: ${error.message}`))
