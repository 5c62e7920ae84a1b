// A smart meter that sends readings and follows commands, with the API key that backend.ts has printed for it:
//   INSI_API_KEY=insi_... node examples/fleet/meter.ts m1
import { setTimeout as sleep } from 'node:timers/promises'
import { connect } from 'insi-client'

const { INSI_URL = 'http://localhost:8080', INSI_API_KEY = '', INTERVAL_MS = '1000' } = process.env
const [meter = ''] = process.argv.slice(2)
const insi = connect(INSI_URL.split(','), INSI_API_KEY)

async function sendReadings(): Promise<void> {
  for (let wattHours = 1; ; wattHours++) {
    // If the reply is lost, the client asks another node. The reading is still appended only once.
    await insi.redis(['XADD', `meter:${meter}:readings`, '*', 'wh', wattHours], { idempotent: true })
    console.log('Sent', wattHours)
    await sleep(Number(INTERVAL_MS))
  }
}

async function followCommands(): Promise<void> {
  for await (const { data, gap } of await insi.events.subscribe<{ id: string; relay: string }>(`commands.${meter}`)) {
    if (gap !== undefined) continue
    console.log('The relay is', data.relay)
    await insi.events.publish(`acks.${meter}`, data.id)
  }
}

await Promise.all([sendReadings(), followCommands()])
