"""Uses stomp.py through three peers, whose ports are the arguments, with each version of STOMP."""
import queue
import sys

import stomp


class Inbox(stomp.ConnectionListener):
    def __init__(self):
        self.messages = queue.Queue()
        self.receipts = queue.Queue()

    def on_message(self, frame):
        self.messages.put(frame)

    def on_receipt(self, frame):
        self.receipts.put(frame)

    def on_error(self, frame):
        print("error:", frame.body)

    def next(self):
        return self.messages.get(timeout=60)

    def confirmed(self):
        self.receipts.get(timeout=60)


def connect(kind, port):
    connection, inbox = kind([("127.0.0.1", int(port))]), Inbox()
    connection.set_listener("", inbox)
    connection.connect(wait=True)
    return connection, inbox


for kind in (stomp.Connection10, stomp.Connection11, stomp.Connection12):
    (sender, sent), (worker, jobs), (reader, results) = (connect(kind, port) for port in sys.argv[1:])
    version = sender.version
    work, news = f"/queue/jobs.{version}", f"/topic/results.{version}"
    reader.subscribe(news, id="news", headers={"receipt": "subscribed"})
    results.confirmed()
    worker.subscribe(work, id="work", ack="client", headers={"selector": "amount > 100"})
    for amount in ("5", "500"):
        sender.send(work, f"ünï {amount}", headers={"amount": amount, "persistent": "true", "receipt": amount})
        sent.confirmed()

    job = jobs.next()
    names = {"1.0": [job.headers["message-id"]], "1.1": [job.headers["message-id"], "work"], "1.2": [job.headers.get("ack")]}
    transaction = worker.begin()
    worker.send(news, f"done: {job.body}", headers={"transaction": transaction})
    worker.ack(*names[version], transaction=transaction)
    worker.commit(transaction, headers={"receipt": "committed"})
    jobs.confirmed()
    result = results.next()
    reader.subscribe(work, id="rest")
    print(version, result.body, "| left:", results.next().body)
    for connection in (sender, worker, reader):
        connection.disconnect()
