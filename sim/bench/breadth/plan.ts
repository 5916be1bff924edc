/** The trials of the benchmark, and the names of their rows. */
import { Rng } from '../../world/random.ts'
import { payloadText } from '../payload.ts'
import type { Kind } from './client.ts'

export type Feature = 'declare' | 'send-one' | 'send-many' | 'receive' | 'request'

export interface Shape {
  name: string
  objects: number
  /** The sizes of the messages in bytes, which repeat. */
  sizes: number[]
}

/** A trial has its own objects, and times one or more features. */
export interface Trial {
  kind: Kind
  work: 'declare' | 'pass' | 'request'
  shape: Shape
  /** The features that are reported. */
  features: Feature[]
}

/** The features that an interface has, for each kind of object. */
export type Offer = Partial<Record<Kind, readonly Feature[]>>

const featuresOf: Record<Trial['work'], Feature[]> = {
  declare: ['declare'],
  pass: ['send-one', 'send-many', 'receive'],
  request: ['request'],
}
export const everyFeature: readonly Feature[] = Object.values(featuresOf).flat()

const smallBytes = 100
const largeBytes = 65_536
const manyObjects = 30
const drawn = { sizes: 64, bytesMin: 16, objectsMax: 8 }

function fixedShape(bytes: number, objects: number): Shape {
  return { name: `${payloadText(bytes)} x ${objects}`, objects, sizes: [bytes] }
}

/** Each power of two is equally likely as a size. */
function drawnShape(seed: number): Shape {
  const random = new Rng(seed)
  const objects = random.int(2, drawn.objectsMax)
  const sizeOf = () => Math.round(drawn.bytesMin * (largeBytes / drawn.bytesMin) ** random.float())
  return { name: `seed ${seed} x ${objects}`, objects, sizes: Array.from({ length: drawn.sizes }, sizeOf) }
}

export function rowNameOf(via: string, { kind, shape }: Trial, feature: Feature): string {
  return `${via} ${kind} ${feature} ${shape.name}`
}

export function trialsOf(via: string, offer: Offer, seed: number, filter = /(?:)/): Trial[] {
  const small = fixedShape(smallBytes, 1)
  const large = fixedShape(largeBytes, 1)
  const works: Pick<Trial, 'work' | 'shape'>[] = [
    ...[small, large, drawnShape(seed), fixedShape(smallBytes, manyObjects)].map((shape) => ({
      work: 'pass' as const,
      shape,
    })),
    ...[small, large].map((shape) => ({ work: 'request' as const, shape })),
    { work: 'declare', shape: small },
  ]
  return Object.entries(offer).flatMap(([kind, offered]) =>
    works.flatMap((work) => {
      const trial: Trial = { ...work, kind: kind as Kind, features: [] }
      const isWanted = (feature: Feature) => offered.includes(feature) && filter.test(rowNameOf(via, trial, feature))
      const features = featuresOf[work.work].filter(isWanted)
      return features.length === 0 ? [] : [{ ...trial, features }]
    }),
  )
}
