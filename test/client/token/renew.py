"""Sends through one peer and receives through another until the input ends. Arguments: the issuer, scopes, two URLs."""
import base64
import json
import logging
import os
import select
import sys

import pulsar

issuer, scope, first, second = sys.argv[1:]
credentials = base64.b64encode(json.dumps({"client_id": "app", "client_secret": "secret"}).encode()).decode()
settings = {"issuer_url": issuer, "private_key": f"data:application/json;base64,{credentials}", "scope": scope}


class Reconnections(logging.Handler):
    def emit(self, record):
        if "Schedule reconnection" in record.getMessage():
            print("reconnected", flush=True)


log = logging.getLogger("pulsar")
log.setLevel(logging.INFO)
log.addHandler(Reconnections())
writer, reader = [
    pulsar.Client(url, authentication=pulsar.AuthenticationOauth2(json.dumps(settings)), logger=log)
    for url in (first, second)
]
consumer, producer = reader.subscribe("pulsar", "s"), writer.create_producer("pulsar")
count = 0
while count == 0 or not select.select([sys.stdin], [], [], 0.1)[0]:
    producer.send(str(count).encode())
    message = consumer.receive(60_000)
    assert message.data().decode() == str(count)
    consumer.acknowledge(message)
    if count == 0:
        print("flowing", flush=True)
    count += 1
print("all arrived", flush=True)
os._exit(0)
