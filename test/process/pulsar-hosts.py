"""The Python clients of one host in pulsar-hosts.test.ts. Prints what they do and see as JSON, for pulsar-ledger.ts.

Each topic has producers and a consumer. "jobs" has batches and a shared subscription, and "orders" has a key-shared
subscription. The test begins each phase by creating a file in a folder.
"""
import base64
import heapq
import itertools
import json
import logging
import os
import random
import ssl
import sys
import threading
import time
import traceback
import urllib.error
import urllib.request

import pulsar
from pulsar import ConsumerType

host, phases, url, certificate, user, password = sys.argv[1:]
types = {"jobs": ConsumerType.Shared, "orders": ConsumerType.KeyShared}
partitions, keys, messages_per_second = 3, 16, 20
# Delays and late acknowledgements are long enough that each kill finds some of them.
delay_ms_max, hold_seconds_max = 6000, 6
printing = threading.Lock()


def say(kind, topic, **fields):
    with printing:
        print(json.dumps({"type": kind, "topic": topic, "at": time.monotonic_ns() // 1000, **fields}), flush=True)


def has_begun(phase):
    return os.path.exists(os.path.join(phases, phase))


def administer(method, path, body):
    login = base64.b64encode(f"{user}:{password}".encode()).decode()
    headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
    request = urllib.request.Request(f"https://localhost:8080/admin/v2/{path}", body.encode(), headers, method=method)
    tls = urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=certificate))
    try:
        urllib.request.build_opener(tls, urllib.request.ProxyHandler({})).open(request)
    except urllib.error.HTTPError as error:
        # Another host has created the topic.
        if error.code != 409:
            raise


def produce(topic):
    prompt = client.create_producer(topic, send_timeout_millis=0, batching_enabled=topic == "jobs",
                                    batching_max_publish_delay_ms=200)
    # This client sends a delayed message ahead of its open batch, whose sequence ids then count as duplicates.
    delayed = client.create_producer(topic, send_timeout_millis=0)
    for number in itertools.count():
        if has_begun("drain"):
            return say("drained", topic)
        due = int(time.time() * 1000) + random.randint(1, delay_ms_max) if random.random() < 0.1 else None
        message = {"key": f"{host}-{number % keys}", "number": number, "due": due}

        def on_receipt(result, _, message=message):
            if result != pulsar.Result.Ok:
                end(f"{message} was refused: {result}")
            say("confirmed", topic, message=message)

        say("sent", topic, message=message)
        producer = delayed if due else prompt
        producer.send_async(json.dumps(message).encode(), on_receipt, partition_key=message["key"], deliver_at=due)
        time.sleep(1 / messages_per_second)


def consume(topic):
    """Acknowledges some messages late, which leaves gaps. This client cannot ask for receipts of acknowledgements."""
    consumer = client.subscribe(topic, "python", consumer_type=types[topic], batch_index_ack_enabled=True,
                                negative_ack_redelivery_delay_ms=500)
    say("subscribed", topic, subscription="python")
    held, turns = [], itertools.count()
    while True:
        while held and held[0][0] <= time.monotonic():
            *_, received, about = heapq.heappop(held)
            say("processed", topic, **about)
            consumer.acknowledge(received)
        try:
            received = consumer.receive(100)
        except pulsar.Timeout:
            continue
        about = {"subscription": "python", "message": json.loads(received.data())}
        place = received.message_id()
        say("received", topic, **about, entry=f"{place.partition()}:{place.entry_id()}", time=time.time() * 1000)
        # A negative acknowledgement returns a whole batch, and a delayed message is never part of a batch.
        if about["message"]["due"] and received.redelivery_count() == 0 and random.random() < 0.3:
            consumer.negative_acknowledge(received)
            continue
        seconds = random.uniform(0, hold_seconds_max) if random.random() < 0.1 else 0
        heapq.heappush(held, (time.monotonic() + seconds, next(turns), received, about))


def end(reason):
    print(reason, file=sys.stderr, flush=True)
    os._exit(1)


threading.excepthook = lambda failure: end("".join(traceback.format_exception(failure.exc_value)))
# Every host sets the policy on its own peer, so that all peers know the policy before the first message.
administer("POST", "namespaces/public/default/deduplication", "true")
for name in types:
    administer("PUT", f"persistent/public/default/{name}/partitions", str(partitions))
client = pulsar.Client(url, authentication=pulsar.AuthenticationBasic(user, password), operation_timeout_seconds=120,
                       tls_trust_certs_file_path=certificate, logger=logging.getLogger())
for name in types:
    threading.Thread(target=consume, args=[name]).start()
while not has_begun("send"):
    time.sleep(0.1)
for name in types:
    threading.Thread(target=produce, args=[name]).start()
threading.Event().wait()
