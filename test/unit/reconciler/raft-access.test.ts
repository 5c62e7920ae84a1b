import type { HttpClient } from '../../../src/client/transport/http.ts'
import { transferTo } from '../../../src/reconciler/raft-access.ts'

test('a transfer is marked as automatic', async () => {
  const marks: unknown[] = []
  const ask = async (_route: unknown, { automatic }: { automatic?: boolean }): Promise<void> =>
    void marks.push(automatic)
  await transferTo({ ask } as unknown as HttpClient, 'node1', {})
  expect(marks).toEqual([true])
})
