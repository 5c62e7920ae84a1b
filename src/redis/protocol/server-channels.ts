// The channels on which clients believe that the server is speaking. A Sentinel client even sends its password to the address in a message.
import { latin1OfTopic } from '../../services/streams/events/binary-topics.ts'

const SENTINEL_EVENTS = `
  +config-update-from +convert-to-slave +elected-leader +failover-detected +failover-end +failover-end-for-timeout
  +failover-state-reconf-slaves +failover-state-select-slave +failover-state-send-slaveof-noone +failover-state-wait-promotion
  +fix-slave-config +monitor +new-epoch +odown +promoted-slave +reboot +redirect-to-master +replica +replica-reconf-done +reset-master
  +role-change +script-child +sdown +selected-slave +sentinel +sentinel-address-switch +sentinel-address-update +sentinel-invalid-addr
  +set +slave +slave-reconf-done +slave-reconf-inprog +slave-reconf-sent +slave-reconf-sent-be +switch-master +tilt +try-failover
  +vote-for-leader -cmd-link-reconnection -dup-sentinel -failover-abort-master-timeout -failover-abort-no-good-slave
  -failover-abort-not-elected -failover-abort-slave-timeout -monitor -odown -pubsub-link-reconnection -role-change -script-child
  -script-error -script-timeout -sdown -slave-reconf-sent-timeout -tilt`

export const INVALIDATIONS_CHANNEL = '__redis__:invalidate'

const CHANNELS = new Set([...SENTINEL_EVENTS.trim().split(/\s+/), '__sentinel__:hello', INVALIDATIONS_CHANNEL])

/** Compares the bytes that a client would get. */
export const isServerChannel = (topic: string): boolean => CHANNELS.has(latin1OfTopic(topic))
