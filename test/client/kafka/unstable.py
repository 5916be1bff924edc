"""Reassigns a partition while a transaction has an offset for it, and prints where the consumer starts."""
import sys

from confluent_kafka import Consumer, Producer, TopicPartition

cluster = {"bootstrap.servers": sys.argv[1]}
consumer = Consumer({**cluster, "group.id": "copiers", "auto.offset.reset": "earliest", "enable.auto.commit": False})
producer = Producer({**cluster, "transactional.id": "copier"})
producer.init_transactions()
producer.begin_transaction()
for number in range(10):
    producer.produce("orders", str(number), partition=0)
producer.commit_transaction()
consumer.commit(offsets=[TopicPartition("orders", 0, 3)], asynchronous=False)

producer.begin_transaction()
producer.send_offsets_to_transaction([TopicPartition("orders", 0, 7)], consumer.consumer_group_metadata())
message = None
for _ in range(10):
    # The second assignment outdates the request for offsets that the first assignment has sent.
    consumer.assign([TopicPartition("orders", 0)])
    consumer.assign([TopicPartition("orders", 0)])
    message = consumer.poll(0.5)
    if message is not None:
        break
producer.commit_transaction()
print("starts at:", (consumer.poll() if message is None else message).offset())
