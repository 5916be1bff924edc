"""Uses three peers, and prints what it sees. The arguments are an admin URL and three service URLs."""
import logging
import sys
import time
from datetime import timedelta
from queue import Queue
from urllib.request import Request, urlopen

import pulsar
from ending import end
from pulsar import CompressionType, ConsumerType, MessageId
from pulsar.schema import Integer, JsonSchema, Record, String

admin, *urls = sys.argv[1:]
a, b, c = clients = [pulsar.Client(url, logger=logging.getLogger()) for url in urls]


def take(consumer, count):
    messages = [consumer.receive(60_000) for _ in range(count)]
    for message in messages:
        consumer.acknowledge(message)
    return [message.value() for message in messages]


def show(what, values):
    print(f"{what}:", *(value.decode() if isinstance(value, bytes) else value for value in values))


def refusal(act):
    try:
        act()
    except pulsar.PulsarException as error:
        return type(error).__name__
    return "accepted"


types = [ConsumerType.Exclusive, ConsumerType.Shared, ConsumerType.Failover, ConsumerType.KeyShared]
codecs = [CompressionType.LZ4, CompressionType.ZLib, CompressionType.ZSTD, CompressionType.SNAPPY]
for kind, codec in zip(types, codecs):
    consumer = b.subscribe(kind.name, "s", consumer_type=kind, receiver_queue_size=50)
    producer = a.create_producer(kind.name, batching_enabled=True, batching_max_messages=7, compression_type=codec)
    values = [b"%d" % i for i in range(300)]
    for value in values:
        producer.send_async(value, None, partition_key="key")
    producer.flush()
    in_order = take(consumer, len(values)) == values
    second = refusal(lambda: c.subscribe(kind.name, "s", consumer_type=kind).close())
    consumer.close()
    producer.send(b"next")
    show(kind.name, [in_order, second, *take(c.subscribe(kind.name, "s", consumer_type=kind), 1)])

urlopen(Request(f"{admin}/admin/v2/persistent/public/default/parts/partitions", b"3", method="PUT",
                headers={"Content-Type": "application/json"}))
consumer = b.subscribe("parts", "s")
producer = c.create_producer("parts")
for _ in range(6):
    producer.send(b"")
show("partitions", sorted(consumer.receive(60_000).topic_name()[-1] for _ in range(6)))

consumer = c.subscribe("non-persistent://public/default/ticks", "s")
a.create_producer("non-persistent://public/default/ticks").send(b"tick")
show("non-persistent", take(consumer, 1))

consumer = b.subscribe("delays", "s", consumer_type=ConsumerType.Shared)
producer = a.create_producer("delays")
producer.send(b"tomorrow", deliver_after=timedelta(days=1))
due = int(time.time() * 1000) + 500
producer.send(b"soon", deliver_at=due)
show("delayed", [*take(consumer, 1), time.time() * 1000 >= due])

dead = a.subscribe("dead", "s")
policy = pulsar.ConsumerDeadLetterPolicy(max_redeliver_count=2, dead_letter_topic="dead")
consumer = b.subscribe("jobs", "s", consumer_type=ConsumerType.Shared, dead_letter_policy=policy,
                       negative_ack_redelivery_delay_ms=100)
c.create_producer("jobs").send(b"poison")
counts = []
for _ in range(3):
    message = consumer.receive(60_000)
    counts.append(message.redelivery_count())
    consumer.negative_acknowledge(message)
show("dead letter", [*counts, *take(dead, 1)])

producer = a.create_producer("prices")
ids = [producer.send(value, partition_key=value[:1].decode()) for value in [b"a1", b"b2", b"a3"]]
reader = b.create_reader("prices", MessageId.deserialize(ids[0].serialize()))
show("reader", [reader.read_next(60_000).data(), reader.read_next(60_000).data(), reader.has_message_available()])
urlopen(Request(f"{admin}/admin/v2/persistent/public/default/prices/compaction", method="PUT"))
show("compacted", take(a.subscribe("prices", "s", is_read_compacted=True,
                                   initial_position=pulsar.InitialPosition.Earliest), 2))


class Order(Record):
    item = String()


class Other(Record):
    item = Integer()


consumer = b.subscribe("orders", "s", schema=JsonSchema(Order))
a.create_producer("orders", schema=JsonSchema(Order)).send(Order(item="tea"))
show("schema", [take(consumer, 1)[0].item, refusal(lambda: c.create_producer("orders", schema=JsonSchema(Other)))])

consumer = b.subscribe("checked", "s")
producer = a.create_producer("checked")
results = Queue()
for value in [b"1", b"not a number", b"2"]:
    producer.send_async(value, lambda result, _: results.put(result.name))
show("required schema", [*(results.get(timeout=60) for _ in range(3)), *take(consumer, 2)])

for client in clients:
    client.close()
end()
