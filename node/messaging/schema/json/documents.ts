/** Resolves the references in a JSON Schema. A target is in the schema or in its references, and is never fetched. */
import { isObject, type JsonObject } from '../compiled.ts'
import { type Draft, draftOf, maps, objectOf, translated } from './keywords.ts'
import { Pattern } from './pattern.ts'

/** A schema with an address of its own, against which the references inside it are resolved. */
export interface Resource {
  readonly address: string
  readonly root: unknown
  readonly draft: Draft
  readonly parent: Resource | undefined
  readonly documents: Documents
  readonly anchors: Map<string, unknown>
  /** `$recursiveAnchor` has the empty name. */
  readonly dynamicAnchors: Map<string, unknown>
}

/** A subschema. A missing subschema is `true`. */
export interface Part {
  readonly schema: JsonObject | boolean
  /** The result of `translated`. */
  readonly keywords: JsonObject
  readonly resource: Resource
}

const rootAddress = 'schema://local/'

export class Documents {
  readonly root: Part
  /** By address, and by the name of a reference. */
  readonly #resources = new Map<string, Resource>()
  readonly #parts = new Map<unknown, Part>()
  readonly #patterns = new Map<string, Pattern>()
  readonly #standard: ReadonlyMap<string, unknown>

  /** `others` has the references by name. `standard` has the meta-schemas by address. */
  constructor(root: unknown, others: ReadonlyMap<string, unknown>, standard: ReadonlyMap<string, unknown>) {
    this.#standard = standard
    const draft = draftOf(root) ?? draftOf(others.get(String(objectOf(root).$schema))) ?? 7
    const own = this.#add(root, rootAddress, draft)
    this.root = this.partOf(root, own)
    for (const [name, schema] of others) {
      const resource = this.#add(schema, resolved(name, own.address), draft)
      this.#name(name.replace(/#$/, ''), resource)
    }
  }

  partOf(schema: unknown, resource: Resource): Part {
    if (!isObject(schema)) return { schema: schema !== false, keywords: {}, resource }
    const part = this.#parts.get(schema) ?? { schema, keywords: translated(schema, resource.draft), resource }
    this.#parts.set(schema, part)
    return part
  }

  /** Throws if the pattern is not supported. */
  patternOf(text: string): Pattern {
    const pattern = this.#patterns.get(text) ?? new Pattern(text)
    this.#patterns.set(text, pattern)
    return pattern
  }

  /** Throws if the target does not exist. */
  targetOf(reference: string, from: Resource): Part {
    const [address = '', fragment = ''] = reference.split('#')
    const name = decodeURIComponent(fragment)
    let resource = address === '' ? from : this.#find(address, from)
    // Generators put an `id` on every subschema, and still mean the whole file with `#`.
    for (; resource !== undefined; resource = address === '' ? resource.parent : undefined) {
      const schema = name === '' || name.startsWith('/') ? pointedAt(name, resource.root) : resource.anchors.get(name)
      if (isObject(schema) || typeof schema === 'boolean') return this.partOf(schema, resource)
    }
    throw new Error(`it refers to ${reference.slice(0, 200)}, which is neither in the schema nor in its references`)
  }

  /** Returns the first target of a `$dynamicRef`, and the name of the anchors that can replace that target. */
  dynamicTargetOf(reference: string, from: Resource): { target: Part; anchor: string | undefined } {
    const [target, name] = [this.targetOf(reference, from), reference.split('#')[1] ?? '']
    return { target, anchor: target.resource.dynamicAnchors.get(name) === target.schema ? name : undefined }
  }

  /** Returns all subschemas that have this dynamic anchor. */
  anchored(name: string): Part[] {
    const resources = [...new Set(this.#resources.values())].filter((each) => each.dynamicAnchors.has(name))
    return resources.map((each) => this.partOf(each.dynamicAnchors.get(name), each))
  }

  #find(given: string, from: Resource): Resource | undefined {
    const address = resolved(given, from.address)
    const found = this.#resources.get(address) ?? this.#resources.get(given)
    return found ?? (this.#standard.has(address) ? this.#add(this.#standard.get(address), address, 7) : undefined)
  }

  #name(address: string, resource: Resource): void {
    if (!this.#resources.has(address)) this.#resources.set(address, resource)
  }

  #add(root: unknown, base: string, inherited: Draft, parent?: Resource): Resource {
    const draft = draftOf(root) ?? inherited
    const address = resolved(idOf(objectOf(root), draft), base)
    const resource = { address, root, draft, parent, documents: this, anchors: new Map(), dynamicAnchors: new Map() }
    this.#name(address, resource)
    if (parent === undefined) this.#name(base, resource)
    if (draft === 2019 && objectOf(root).$recursiveAnchor === true) resource.dynamicAnchors.set('', root)
    this.#index(root, resource)
    return resource
  }

  #index(schema: unknown, resource: Resource): void {
    if (!isObject(schema)) return
    const isRoot = schema === resource.root
    const id = resource.draft <= 7 && '$ref' in schema && !isRoot ? '' : idOf(schema, resource.draft)
    if (!isRoot && /^[^#]/.test(id)) {
      this.#add(schema, resource.address, resource.draft, resource)
      return
    }
    this.partOf(schema, resource)
    const { $anchor, $dynamicAnchor } = schema
    for (const name of [id.split('#')[1], $anchor, $dynamicAnchor])
      if (typeof name === 'string') resource.anchors.set(name, schema)
    if (typeof $dynamicAnchor === 'string') resource.dynamicAnchors.set($dynamicAnchor, schema)
    for (const [keyword, value] of Object.entries(schema)) {
      if (['enum', 'const', 'default', 'examples'].includes(keyword)) continue
      // Schemas under unknown keywords, such as OpenAPI's `components`, can be targets too.
      const inner = maps.includes(keyword) ? Object.values(objectOf(value)) : [value].flat()
      for (const each of inner) this.#index(each, resource)
    }
  }
}

/** Returns the subschema that is the value of one of `part`'s keywords. */
export function below({ resource }: Part, schema: unknown): Part {
  return resource.documents.partOf(schema, resource)
}

function idOf({ $id, id }: JsonObject, draft: Draft): string {
  const given = $id ?? (draft === 4 ? id : undefined)
  return typeof given === 'string' ? given : ''
}

/** Returns an address without its fragment. */
function resolved(reference: string, base: string): string {
  const address = reference.split('#')[0] ?? ''
  return address === '' ? base : (URL.parse(address, base)?.href ?? address)
}

function pointedAt(pointer: string, root: unknown): unknown {
  const keys = pointer.split('/').map((key) => key.replaceAll('~1', '/').replaceAll('~0', '~'))
  return keys
    .slice(1)
    .reduce((found, key) => (Object.hasOwn(Object(found), key) ? Object(found)[key] : undefined), root)
}
