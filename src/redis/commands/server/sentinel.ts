// What Sentinel clients ask. Each node that can serve commands names itself, so they move on to another node when theirs fails.
import { insiError } from '../../../contract/errors.ts'
import type { ReplyWriter } from '../../protocol/reply-writer.ts'
import { family, served } from '../command.ts'
import type { Command } from '../command.ts'

/** Any name works, but some clients look for theirs in a list. */
const NAMES = ['insi', 'mymaster']

const asking = (
  arity: number,
  reply: (out: ReplyWriter, own: [host: string, port: string], name: string) => void,
): Command =>
  served(arity, ({ deps, localAddress, out }, [, , name]) => {
    if (deps.services.cluster.isLeaving || deps.services.health.isWorseThanOthers)
      throw insiError('OVERLOADED', 'This node is not ready')
    reply(
      out,
      [deps.config.nodes[deps.nodeId]?.clientDomain ?? localAddress.host, String(localAddress.port)],
      String(name),
    )
  })

const NONE = asking(3, (out) => out.array(0))

export const SENTINEL: Command = {
  ...family({
    'GET-MASTER-ADDR-BY-NAME': asking(3, (out, own) => out.list(own)),
    MASTER: asking(3, describe),
    MASTERS: asking(2, (out, own) => {
      out.array(NAMES.length)
      for (const name of NAMES) describe(out, own, name)
    }),
    REPLICAS: NONE,
    SLAVES: NONE,
    SENTINELS: NONE,
  }),
  flags: ['not-over-http'],
}

function describe(out: ReplyWriter, [ip, port]: readonly string[], name: string): void {
  const facts = Object.entries({ name, ip, port, flags: 'master', 'num-slaves': '0', 'num-other-sentinels': '0' })
  out.map(facts.length)
  for (const text of facts.flat()) out.bytes(text)
}
