export const amqp10Limits = {}
