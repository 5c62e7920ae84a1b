// What this node notes about the clients of each tenant, whichever protocol they use. redis/session/activity.ts adds up all nodes.
import type { Clock } from '../../base/clock.ts'
import { CommandFeeds } from './command-feeds.ts'
import { HotKeys } from './hot-keys.ts'
import { SlowCommands } from './slow-commands.ts'
import { StreamClients } from './stream-clients.ts'

export const createTraffic = (clock: Clock) => ({
  feeds: new CommandFeeds(clock),
  hotKeys: new HotKeys(clock),
  slow: new SlowCommands(),
  streams: new StreamClients(),
})
