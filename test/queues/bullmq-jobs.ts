// A worker or a producer with BullMQ's defaults: `node bullmq-jobs.ts work|steady`. The producer keeps adding jobs, whatever goes wrong.
import { Queue, Worker } from 'bullmq'
import type { Job } from 'bullmq'
import { delay, systemClock } from '../../src/base/clock.ts'

const options = { connection: { url: process.env['REDIS_URL'] ?? '' } }
const print = (line: unknown): void => void process.stdout.write(`${String(line)}\n`)

async function work(job: Job<{ number: number }>): Promise<void> {
  await job.updateProgress(50)
  print(`ran ${job.data.number};`)
}

if (process.argv[2] === 'work') new Worker('steady', work, options).on('error', print)
else {
  const queue = new Queue('steady', options).on('error', print)
  for (let number = 0; ; number += 1) {
    const adding = queue.add('job', { number, text: 'x'.repeat(300) }, { removeOnComplete: true })
    print(
      await adding.then(
        () => `added ${number};`,
        (error: Error) => `refused ${error.message}`,
      ),
    )
    await delay(systemClock, 50)
  }
}
