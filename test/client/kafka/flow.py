"""Uses confluent-kafka with one group protocol, "classic" or "consumer", and prints what it sees."""
import sys

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

bootstrap, protocol = sys.argv[1:]
cluster = {"bootstrap.servers": bootstrap}
topic, copies = f"python-{protocol}", f"python-{protocol}-copies"
errors = []


def consumer_of(group, name):
    settings = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest"}
    consumer = Consumer({**cluster, **settings, "enable.auto.commit": False})
    consumer.subscribe([name])
    return consumer


def take(consumer):
    message = consumer.poll()
    if message.error():
        sys.exit(str(message.error()))
    return message


def on_delivery(error, _):
    errors.append(error)


def committed(consumer):
    return sum(max(0, each.offset) for each in consumer.committed([TopicPartition(topic, at) for at in range(3)]))


admin = AdminClient(cluster)
for created in admin.create_topics([NewTopic(topic, 3, 3), NewTopic(copies, 1, 3)]).values():
    created.result()

for compression in ["gzip", "snappy", "lz4", "zstd"]:
    producer = Producer({**cluster, "enable.idempotence": True, "compression.type": compression})
    for number in range(30):
        value = f"{compression} {number}".ljust(200)
        producer.produce(topic, value, "key", number % 3, on_delivery, headers={"from": "shop"})
    producer.flush()
print("produced:", errors.count(None))

consumer = consumer_of(topic, topic)
messages = [take(consumer) for _ in range(120)]
print("consumed:", len({message.value() for message in messages if message.headers() == [("from", b"shop")]}))
consumer.commit(asynchronous=False)
print("committed:", committed(consumer))

producer = Producer({**cluster, "transactional.id": topic})
producer.init_transactions()
for value, offset in [("first", 41), ("aborted", 50), ("last", None)]:
    producer.begin_transaction()
    producer.produce(copies, value)
    producer.flush()
    if offset:
        producer.send_offsets_to_transaction([TopicPartition(topic, 0, offset)], consumer.consumer_group_metadata())
    if value == "aborted":
        producer.abort_transaction()
    else:
        producer.commit_transaction()
reader = consumer_of(copies, copies)
print("read committed:", take(reader).value().decode(), take(reader).value().decode())
print("committed in transactions:", committed(consumer) - 120)
reader.close()
consumer.close()
