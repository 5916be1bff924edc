/**
 * An Oxlint rule against handlers that discard an error unseen. A handler must look at the error, throw, or have a
 * comment that says why any error is harmless. The comment stands in the handler, or just before its call or statement.
 */
const message = 'This discards any error. Name the expected errors (see base/tasks.ts), or say why any is harmless.'

const isFunction = (node) => /Function/.test(node?.type ?? '')
const isStatement = (node) => /(Statement|Declaration|Property|PropertyDefinition)$/.test(node.type)
const statementOf = (node) => (isStatement(node) ? node : statementOf(node.parent))

export const silentCatch = {
  create(context) {
    const { sourceCode } = context
    const report = (problem) => context.report(problem)
    const isExplained = (handler, ...places) =>
      sourceCode.getCommentsInside(handler).length > 0 ||
      places.some((place) => sourceCode.getCommentsBefore(place).some(({ type }) => type === 'Line'))

    const isBlind = (handler, parameter) => {
      if (handler.body.body?.at?.(-1)?.type === 'ThrowStatement') return false
      if (parameter?.type !== 'Identifier') return !parameter
      return (
        sourceCode.getDeclaredVariables(handler).find(({ name }) => name === parameter.name).references.length === 0
      )
    }

    /** The function that a name stands for, if this file declares it. */
    const resolve = (node) => {
      if (node?.type !== 'Identifier') return node
      for (let scope = sourceCode.getScope(node); scope; scope = scope.upper) {
        const [definition] = scope.set.get(node.name)?.defs ?? []
        if (definition) return definition.type === 'FunctionName' ? definition.node : definition.node.init
      }
    }

    return {
      CatchClause(node) {
        if (isBlind(node, node.param) && !isExplained(node)) report({ node, message })
      },
      CallExpression(call) {
        const method = call.callee.property
        const node = call.arguments[['catch', 'then'].indexOf(method?.name)]
        const handler = resolve(node)
        if (!isFunction(handler) || !isBlind(handler, handler.params[0])) return
        if (!isExplained(handler, node, sourceCode.getTokenBefore(method), statementOf(call))) report({ node, message })
      },
    }
  },
}
