about: A hundred peers run in memory, and one of them dies every two seconds, until each has died once. Their group finishes every confirmed record.
lasts: 220s

peers:
  others: { count: 85, ephemeral: true }
  author: { count: 5, ephemeral: true }
  worker: { count: 10, ephemeral: true }

publish:
  - { by: author, topic: jobs, every: 1s, from: 15s }
groups:
  - { by: worker, topic: jobs, name: work, lease: 30s, work: 200ms, start: 10s }
freshReaders: 3

timeline:
  - { at: 20s, for: 200s, churn: { peers: all, every: 2s, down: 1s } }

expect:
  confirmed: ">= 900"
  lost: 0
  dead: 0
