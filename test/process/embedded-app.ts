/** An application with an embedded peer in memory. It sends until it is killed, and prints each confirmed message. */
import { packaged } from '../helper/package.ts'

const { createPeer } = await import(packaged('node/index'))
const [name, mesh, ...join] = process.argv.slice(2)
const peer = await createPeer({ join, mesh, discover: false })
const sends = {
  jobs: (value: string) => peer.queue('jobs').send(value),
  news: (value: string) => peer.topic('news').publish(value),
  events: (value: string) => peer.log('events').append(value),
  'left,right': (value: string) => peer.commit({ send: ['left', 'right'].map((queue) => ({ queue, value })) }),
}
await Promise.all(
  Object.entries(sends).map(async ([places, send]) => {
    for (let count = 0; ; count++) {
      const value = `${name}-${count}`
      await send(value).then(
        () => console.log(places, value),
        (error) => console.error(places, error.code),
      )
    }
  }),
)
