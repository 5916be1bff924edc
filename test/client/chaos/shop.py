"""Books 30 payments through a queue or a topic, and exits with 1 if the total is wrong.

Usage: shop.py sqs|amqp|kafka naive|careful. The naive shop books each delivery, and the careful shop each payment.
"""
import os
import sys
import time

system, style = sys.argv[1:]
COUNT, QUIET_S = 30, 3
booked = []
last = time.monotonic()


def book(payment):
    global last
    last = time.monotonic()
    if style == 'naive' or payment not in booked:
        booked.append(payment)


def is_done():
    return len(set(booked)) == COUNT and time.monotonic() - last > QUIET_S


def sqs():
    import boto3
    from botocore.config import Config
    client = boto3.client('sqs', config=Config(retries={'total_max_attempts': 20}))
    url = client.create_queue(QueueName='payments', Attributes={'VisibilityTimeout': '5'})['QueueUrl']
    for payment in range(COUNT):
        client.send_message(QueueUrl=url, MessageBody=str(payment))
    while not is_done():
        for message in client.receive_message(QueueUrl=url, WaitTimeSeconds=1).get('Messages', []):
            book(int(message['Body']))
            client.delete_message(QueueUrl=url, ReceiptHandle=message['ReceiptHandle'])


def amqp():
    import pika
    sent = 0
    while not is_done():
        try:
            with pika.BlockingConnection(pika.URLParameters(os.environ['AMQP_URL'])) as connection:
                channel = connection.channel()
                channel.confirm_delivery()
                channel.queue_declare('payments', durable=True)
                while sent < COUNT:
                    channel.basic_publish('', 'payments', str(sent))
                    sent += 1
                for method, _, body in channel.consume('payments', inactivity_timeout=0.2):
                    if method:
                        book(int(body))
                        channel.basic_ack(method.delivery_tag)
                    if is_done():
                        return
        except pika.exceptions.AMQPError:
            time.sleep(0.1)


def kafka():
    from confluent_kafka import Consumer, KafkaException, Producer
    common = {'bootstrap.servers': os.environ['KAFKA_BOOTSTRAP_SERVERS'], 'log_level': 0}
    producer = Producer(common)
    for payment in range(COUNT):
        producer.produce('payments', str(payment))
    producer.flush()
    consumer = Consumer({**common, 'group.id': 'shop', 'auto.offset.reset': 'earliest', 'enable.auto.commit': False,
                         'session.timeout.ms': 6000, 'heartbeat.interval.ms': 1000})
    consumer.subscribe(['payments'])
    while not is_done():
        message = consumer.poll(0.2)
        if message and not message.error():
            book(int(message.value()))
            try:
                consumer.commit(message, asynchronous=False)
            except KafkaException:
                pass


globals()[system]()
print(f'booked {len(booked)} of {COUNT}', flush=True)
os._exit(int(len(booked) != COUNT))
