/**
 * An Oxlint rule for a mistake that `no-floating-promises` does not see: a function keeps a promise in a variable or a
 * list, and awaits something else first. If the promise rejects meanwhile, Node ends the process.
 * The rule has no types. A variable holds promises if the function awaits it later, alone or in `Promise.all`.
 */
interface SyntaxNode {
  type: string
  range: [number, number]
  parent: SyntaxNode
  name?: string
  await?: boolean
  id?: SyntaxNode
  callee?: SyntaxNode
  object?: SyntaxNode
  property?: SyntaxNode
  arguments?: SyntaxNode[]
}

interface Reference {
  identifier: SyntaxNode
  writeExpr?: SyntaxNode | null
}

interface Context {
  sourceCode: { getDeclaredVariables(node: SyntaxNode): { references: Reference[] }[] }
  report(problem: { node: SyntaxNode; message: string }): void
}

const message = 'This promise has no handler during a later `await`. Add `.catch(...)` here, or await both together.'
const isFunction = ({ type }: SyntaxNode) => type.includes('Function')
const isLoop = ({ type }: SyntaxNode) => /^(For|While|DoWhile)/.test(type)
const contains = (outer: SyntaxNode, { range }: SyntaxNode) => outer.range[0] <= range[0] && range[1] <= outer.range[1]
const methodOf = (call: SyntaxNode) => (call.type === 'CallExpression' ? (call.callee?.property?.name ?? '') : '')

/** The ancestors of a node up to its function, which comes last. */
function ancestorsOf({ parent }: SyntaxNode): SyntaxNode[] {
  if (!parent) return []
  return isFunction(parent) ? [parent] : [parent, ...ancestorsOf(parent)]
}

const functionOf = (node: SyntaxNode) => ancestorsOf(node).at(-1)

function hasHandler(call: SyntaxNode): boolean {
  const method = methodOf(call)
  return method === 'catch' || method === 'allSettled' || (method === 'then' && call.arguments?.length === 2)
}

function isAwaited({ parent }: SyntaxNode): boolean {
  if (['ArrayExpression', 'SpreadElement'].includes(parent.type)) return isAwaited(parent)
  return parent.type === 'AwaitExpression' || parent.callee?.object?.name === 'Promise'
}

/** The call whose result this reference stores: `list.push(call())`, or `promise = call()`. */
function storedBy({ identifier, writeExpr }: Reference): SyntaxNode | undefined {
  const call = identifier.parent.parent
  const isAdded = call.callee?.object === identifier && ['push', 'add'].includes(methodOf(call))
  const stored = isAdded ? call.arguments?.[0] : writeExpr
  return stored?.type === 'CallExpression' && !hasHandler(stored) ? stored : undefined
}

/** Whether the function can wait for something else between `stored` and the next of `uses`. */
function isExposed(stored: SyntaxNode, declaration: SyntaxNode, uses: SyntaxNode[], waits: SyntaxNode[]): boolean {
  const own = functionOf(stored)
  const next = uses.find((use) => functionOf(use) === own && use.range[0] > stored.range[0])
  // A list keeps its promises from one round of a loop to the next.
  const end = stored.parent.type === 'CallExpression' ? declaration : next
  const loop = ancestorsOf(stored).findLast((each) => isLoop(each) && !(end && contains(each, end)))
  return waits.some((wait) => {
    if (functionOf(wait) !== own || (wait !== loop && uses.some((use) => contains(wait, use)))) return false
    if (loop !== undefined && contains(loop, wait)) return true
    return wait.range[0] > stored.range[1] && wait.range[0] < (next?.range[0] ?? Number.POSITIVE_INFINITY)
  })
}

function create(context: Context) {
  const waits: SyntaxNode[] = []
  const declarations: SyntaxNode[] = []
  const check = (declaration: SyntaxNode, references: Reference[]) => {
    const names = references.map(({ identifier }) => identifier)
    if (!names.some(isAwaited)) return
    const uses = names.filter((name) => isAwaited(name) || hasHandler(name.parent.parent))
    for (const stored of references.map(storedBy))
      if (stored !== undefined && isExposed(stored, declaration, uses, waits)) context.report({ node: stored, message })
  }
  return {
    AwaitExpression: (node: SyntaxNode) => waits.push(node),
    ForOfStatement: (node: SyntaxNode) => node.await && waits.push(node),
    VariableDeclarator: (node: SyntaxNode) => node.id?.type === 'Identifier' && declarations.push(node),
    'Program:exit': () => {
      for (const node of declarations)
        for (const { references } of context.sourceCode.getDeclaredVariables(node)) check(node, references)
    },
  }
}

export const heldPromise = { create }
