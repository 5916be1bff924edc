"""Sends and receives until the standard input closes, and then checks each topic. The argument lists all peers."""
import logging
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import pulsar
from ending import end
from pulsar import ConsumerType

types = [ConsumerType.Exclusive, ConsumerType.Shared, ConsumerType.Failover, ConsumerType.KeyShared]
client = pulsar.Client(sys.argv[1], logger=logging.getLogger())
flowing = threading.Barrier(len(types), lambda: print("flowing", flush=True))
killed = threading.Event()


def exchange(kind):
    topic = f"public/once/{kind.name}"
    consumer = client.subscribe(topic, "s", consumer_type=kind)
    producer = client.create_producer(topic, send_timeout_millis=0, batching_enabled=True, batching_max_messages=5)
    results, received = [], {}
    sent, rounds_left = 0, 3
    while rounds_left > 0:
        rounds_left -= killed.is_set()
        for value in range(sent, sent + 20):
            producer.send_async(b"%d" % value, lambda result, _: results.append(result), partition_key="key")
        sent += 20
        # A message may come again if its acknowledgement was on the way to the killed peer.
        while len(received) < sent:
            message = consumer.receive(100_000)
            received[int(message.data())] = True
            consumer.acknowledge(message)
        if sent == 20:
            flowing.wait()
    producer.flush()
    reader = client.create_reader(topic, pulsar.MessageId.earliest)
    stored = []
    while reader.has_message_available():
        stored.append(int(reader.read_next(60_000).data()))
    order = sorted(received) if kind == ConsumerType.Shared else list(received)
    facts = {"confirmed": set(results) == {pulsar.Result.Ok}, "received": order == list(range(sent)),
             "stored once": stored == list(range(sent))}
    return f"{kind.name}: " + ", ".join(fact if holds else f"NOT {fact}" for fact, holds in facts.items())


with ThreadPoolExecutor(len(types)) as threads:
    lines = threads.map(exchange, types)
    sys.stdin.read()
    killed.set()
    print(*lines, sep="\n")
client.close()
end()
