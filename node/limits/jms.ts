export const jmsLimits = {}
