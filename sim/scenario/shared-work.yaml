about: Workers share jobs by key; some die, one is cut off and one goes home, and each key keeps its order.
lasts: 60s

peers:
  shop: 2
  worker: 5

publish:
  - { by: shop, topic: jobs, every: 150ms, bytes: 100-1KiB, keys: 20, from: 15s, until: 50s }
groups:
  - { by: worker, topic: jobs, name: work, type: key-shared, work: 50ms, nacks: 0.02, poison: 150 }

timeline:
  - { at: 20s, for: 3s, kill: [worker-0, worker-1], stagger: 8s }
  - { at: 40s, for: 10s, partition: [worker-2, [shop, worker-0, worker-1, worker-3, worker-4]] }

expect:
  lost: 0
  acked: ">= 400"
  redelivered: "> 0"
