"""The Kafka clients of one host in kafka-hosts.test.ts. Prints what they do and see as JSON, for kafka-ledger.ts.

An idempotent producer writes to the topic "orders". A member of the group "copiers" copies each order to two other
topics, in transactions. A reader follows all three topics. The test ends each phase by creating a file in a folder.
"""
import itertools
import json
import os
import sys
import threading
import time
import traceback

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

host, phases, connection = sys.argv[1:]
# The timeouts are short, so that a client gives up on a broker while that broker is still cut off.
cluster = {
    **json.loads(connection),
    "socket.timeout.ms": 4000,
    "socket.connection.setup.timeout.ms": 4000,
    "reconnect.backoff.max.ms": 1000,
}
consuming = {**cluster, "isolation.level": "read_committed", "enable.auto.commit": False}
source, targets, partitions = "orders", ["invoices", "parcels"], 3
orders_per_second, transaction_seconds, transactions_per_member = 20, 0.4, 23
printing = threading.Lock()


def say(kind, **fields):
    with printing:
        print(json.dumps({"type": kind, **fields}), flush=True)


def has_begun(phase):
    return os.path.exists(os.path.join(phases, phase))


def record_of(message):
    place = f"{message.topic()}/{message.partition()}"
    return {"partition": place, "offset": message.offset(), "value": message.value().decode()}


def retry(call, *arguments):
    while True:
        try:
            return call(*arguments)
        except KafkaException as failure:
            if not failure.args[0].retriable():
                raise


def create_topics():
    admin = AdminClient({**cluster, "socket.timeout.ms": 120000})
    for created in admin.create_topics([NewTopic(name, partitions, 3) for name in [source, *targets]]).values():
        error = created.exception()
        if error and error.args[0].code() != KafkaError.TOPIC_ALREADY_EXISTS:
            raise error


def produce():
    def on_delivery(error, message):
        if error:
            say("failed", reason=f"an order was refused: {error}")
        else:
            say("acknowledged", **record_of(message))

    producer = Producer({**cluster, "enable.idempotence": True, "message.timeout.ms": 0, "compression.type": "lz4"})
    number = 0
    while not has_begun("drain"):
        producer.produce(source, f"{host}-{number}", partition=number % partitions, on_delivery=on_delivery)
        number += 1
        time.sleep(1 / orders_per_second)
        producer.poll(0)
    producer.flush()
    say("drained")


def poll(consumer, seconds):
    message = consumer.poll(seconds)
    if message is None or not message.error():
        return message
    # librdkafka recovers from other errors by itself.
    if message.error().fatal() or message.error().code() == KafkaError._AUTO_OFFSET_RESET:
        raise KafkaException(message.error())
    return None


class Copier:
    """One member of the group. The member aborts every fifth transaction, and leaves its last transaction open."""

    def __init__(self):
        self.producer = Producer({**cluster, "transactional.id": host, "transaction.timeout.ms": 20000})
        retry(self.producer.init_transactions)
        group = {"group.id": "copiers", "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
        self.consumer = Consumer({**consuming, **group, "auto.offset.reset": "earliest"})
        self.consumer.subscribe([source], on_assign=self.on_assign, on_revoke=self.on_revoke)
        self.orders, self.membership = [], None

    def on_assign(self, consumer, _):
        self.membership = consumer.consumer_group_metadata()
        say("assigned")

    def on_revoke(self, *_):
        self.orders = []

    def run(self, names):
        for turn in range(1, transactions_per_member + 1):
            self.take_orders()
            plan = "abandon" if turn == transactions_per_member else "abort" if turn % 5 == 0 else "commit"
            self.copy(next(names), plan)

    def take_orders(self):
        self.orders = []
        until = time.monotonic() + transaction_seconds
        while not self.orders or time.monotonic() < until:
            order = poll(self.consumer, 0.1)
            if order is not None:
                self.orders.append(order)

    def copy(self, name, plan):
        producer, values = self.producer, [order.value().decode() for order in self.orders]
        say("begun", transaction=name, orders=values)
        ends = {order.partition(): order.offset() + 1 for order in self.orders}
        offsets = [TopicPartition(source, *end) for end in ends.items()]
        try:
            producer.begin_transaction()
            for (at, value), target in itertools.product(enumerate(values), targets):
                producer.produce(target, f"{name} {value}", partition=at % partitions)
            retry(producer.send_offsets_to_transaction, offsets, self.membership)
            # Without this call, an abort would discard the records before they reach a broker.
            producer.flush()
            if plan == "commit":
                say("ended", transaction=name, outcome="unknown")
                retry(producer.commit_transaction)
                return say("ended", transaction=name, outcome="committed")
        except KafkaException as failure:
            # `produce` reports only the wrong state if an earlier error has doomed the transaction.
            if not failure.args[0].txn_requires_abort() and failure.args[0].code() != KafkaError._STATE:
                raise
        if plan != "abandon":
            retry(producer.abort_transaction)
            say("ended", transaction=name, outcome="aborted")
            self.rewind()

    def rewind(self):
        starts = {order.partition(): order.offset() for order in reversed(self.orders)}
        for start in starts.items():
            self.consumer.seek(TopicPartition(source, *start))


def copy():
    names = (f"{host}-t{number}" for number in itertools.count())
    while True:
        copier = Copier()
        try:
            copier.run(names)
        except KafkaException as failure:
            # The coordinator fences a producer whose transaction has timed out.
            if failure.args[0].code() != KafkaError._FENCED:
                raise
            say("fenced")
        copier.consumer.close()


def read(reader):
    consumer = Consumer({**consuming, "group.id": reader, "auto.offset.reset": "error"})
    places = itertools.product([source, *targets], range(partitions))
    consumer.assign([TopicPartition(*place, OFFSET_BEGINNING) for place in places])
    while True:
        message = poll(consumer, 1)
        if message is not None:
            say("read", reader=reader, **record_of(message))


def start(task, *arguments):
    def run():
        try:
            task(*arguments)
        except Exception:
            say("failed", reason=traceback.format_exc())

    threading.Thread(target=run).start()


create_topics()
start(produce)
start(copy)
start(read, f"the first reader of {host}")
while not has_begun("reread"):
    time.sleep(0.2)
start(read, f"the last reader of {host}")
