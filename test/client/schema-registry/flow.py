"""Confluent's serializers write through one peer's registry, and its deserializers read through another's.

Usage: flow.py BOOTSTRAP URL URL URL
"""
import json
import sys

from confluent_kafka import Consumer, KafkaError, Producer
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, SchemaRegistryError
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

bootstrap, *urls = sys.argv[1:]
writing, reading, managing = (SchemaRegistryClient({'url': url}) for url in urls)


def avro(*more):
    return json.dumps({'type': 'record', 'name': 'Order', 'fields': [{'name': 'id', 'type': 'int'}, *more]})


def order_class():
    """The message is the second of its file, and imports another file, which becomes a reference."""
    pool = descriptor_pool.DescriptorPool()
    money = descriptor_pb2.FileDescriptorProto(name='money.proto', package='shop', syntax='proto3')
    money.message_type.add(name='Money').field.add(name='cents', number=1, type=5, label=1)
    orders = descriptor_pb2.FileDescriptorProto(name='order.proto', package='shop', syntax='proto3')
    orders.dependency.append('money.proto')
    orders.message_type.add(name='Unused')
    fields = orders.message_type.add(name='Order').field
    fields.add(name='id', number=1, type=5, label=1)
    fields.add(name='price', number=2, type=11, type_name='.shop.Money', label=1)
    for file in (money, orders):
        pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName('shop.Order'))


Order = order_class()
json_schema = json.dumps({'title': 'Order', 'type': 'object', 'properties': {'id': {'type': 'integer'}}})
formats = {
    'avro': (AvroSerializer(writing, avro()), AvroDeserializer(reading), {'id': 7}),
    'json': (JSONSerializer(json_schema, writing), JSONDeserializer(None, schema_registry_client=reading), {'id': 7}),
    'protobuf': (
        ProtobufSerializer(Order, writing),
        ProtobufDeserializer(Order, schema_registry_client=reading),
        Order(id=7, price={'cents': 5}),
    ),
}


def context(topic):
    return SerializationContext(topic, MessageField.VALUE)


producer = Producer({'bootstrap.servers': bootstrap})
for topic, (serialize, _, value) in formats.items():
    producer.produce(topic, serialize(value, context(topic)), partition=0)
assert producer.flush(60) == 0

consumer = Consumer({'bootstrap.servers': bootstrap, 'group.id': 'billing', 'auto.offset.reset': 'earliest'})
consumer.subscribe(list(formats))
left = set(formats)
while left:
    message = consumer.poll(1)
    if message is not None and message.error() is None:
        _, deserialize, value = formats[message.topic()]
        assert deserialize(message.value(), context(message.topic())) == value
        left.discard(message.topic())
consumer.close()
print('subjects:', *managing.get_subjects())

added = Schema(avro({'name': 'total', 'type': 'int'}), 'AVRO')
print('compatible:', managing.test_compatibility('avro-value', added))
try:
    managing.register_schema('avro-value', added)
except SchemaRegistryError as error:
    print('refused:', error.http_status_code)
managing.set_compatibility('avro-value', 'FORWARD')
managing.register_schema('avro-value', added)
print('versions:', *reading.get_versions('avro-value'))

latest = AvroSerializer(writing, conf={'auto.register.schemas': False, 'use.latest.version': True})
framed = latest({'id': 1, 'total': 2}, context('avro'))
print('required?', flush=True)
sys.stdin.readline()
errors = []
for value in (framed, framed[:-1]):
    producer.produce('avro', value, partition=0, on_delivery=lambda error, _: errors.append(error and error.code()))
    assert producer.flush(60) == 0
print('cut value refused:', errors == [None, KafkaError.INVALID_RECORD])
