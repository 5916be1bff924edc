/** `grapevine migrate` between three peers and a peer that stands in for Kafka. */
import { Neighbourhood } from '../../helper/process.ts'
import { suite } from '../../helper/suite.ts'
import { roundTrip } from './kafka-trip.ts'

const test = suite('cli migrate kafka')

test(
  'topics and groups move in and back, while applications run and the command is killed',
  async (tools) => {
    const other = await new Neighbourhood(tools).up('other', ['--no-discovery', '--serve', 'kafka=127.0.0.1:0'])
    const { host } = new URL(other.events[0].serves.kafka)
    const reach = [`kafka://${host}`]
    await roundTrip(tools, { bootstrap: host, reach, count: 2_000, kills: 1, pauseMs: 0, compacts: false })
  },
  { deadlineMs: 240_000 },
)

test.run()
