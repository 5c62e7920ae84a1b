// A late attempt must not run after its sender has an answer. An LPOP that found nothing would take an element that no client receives.
import type { JobsRequest } from '../../../src/executor/pending-request.ts'
import { Receipts } from '../../../src/executor/receipts.ts'
import type { ReceiptsDeps } from '../../../src/executor/receipts.ts'

test('large replies of other job streams do not let a first attempt run after the second', async () => {
  const receipts = new Receipts({} as ReceiptsDeps)
  const answer = { outcomes: [Buffer.alloc(1024 * 1024)], isAlone: false, reports: null }
  const send = (jobStream: number, sequence: number, isRepeated = false) => {
    const request: Partial<JobsRequest> = { jobStreamId: Buffer.alloc(16, jobStream), sequence, term: 1, isRepeated }
    return receipts.once(request as JobsRequest, async () => answer).then((result) => result !== 'forgotten')
  }
  await send(0, 1, true)
  for (let jobStream = 1; jobStream <= 40; jobStream += 1) await send(jobStream, 1)
  expect([await send(0, 1), await send(0, 1, true), await send(0, 2)]).toEqual([false, true, true])
})
