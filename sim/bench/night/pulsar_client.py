"""Sends the lines of standard input to a Pulsar topic, or prints its messages. Each line begins with its kind."""
import logging, os, sys
import pulsar

address, topic, role = sys.argv[1:]


def say(line):
    os.write(1, f'{line}\n'.encode())


class Notices(logging.Handler):
    def emit(self, record):
        if 'low on disk' in record.getMessage():
            say('!producer blocked: low on disk')


logger = logging.Logger('pulsar', logging.WARNING)
logger.addHandler(Notices())
client = pulsar.Client(f'pulsar://{address}', logger=logger)
if role == 'produce':
    producer = client.create_producer(topic, batching_enabled=True, block_if_queue_full=True, max_pending_messages=20_000)
    say('.')
    for line in sys.stdin:
        name = line.split(' ', 1)[0]
        producer.send_async(line[:-1].encode(), lambda result, _, name=name: say(f'={name} {result}'))
else:
    start = pulsar.InitialPosition.Earliest
    consumer = client.subscribe(topic, 'workers', pulsar.ConsumerType.Shared, initial_position=start)
    say('.')
    parent = os.getppid()
    while os.getppid() == parent:
        for message in consumer.batch_receive():
            say(f'<{message.data()[:24].decode()}')
            consumer.acknowledge(message)
os._exit(0)
