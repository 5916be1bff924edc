"""Uses paho-mqtt with three peers: python3 devices.py HOST:PORT HOST:PORT HOST:PORT"""
import queue
import sys

import paho.mqtt.client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

a, b, c = sys.argv[1:]


class Device:
    def __init__(self, address, name, protocol=mqtt.MQTTv311, transport="tcp", clean=True):
        self.events, self.messages = queue.Queue(), queue.Queue()
        options = {} if protocol == mqtt.MQTTv5 else {"clean_session": clean}
        self.client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, name, protocol=protocol, transport=transport, **options)
        self.client.on_connect = lambda client, data, flags, *_: self.events.put(flags.session_present)
        self.client.on_subscribe = lambda *_: self.events.put(None)
        self.client.on_message = lambda client, data, message: self.messages.put(message)
        host, port = address.split(":")
        self.client.connect(host, int(port))
        self.client.loop_start()
        self.is_resumed = self.events.get(timeout=60)

    def subscribe(self, topic):
        self.client.subscribe(topic, qos=2)
        self.events.get(timeout=60)

    def publish(self, *message, **options):
        self.client.publish(*message, **options).wait_for_publish(60)

    def receive(self):
        return self.messages.get(timeout=60)

    def close(self):
        self.client.disconnect()
        self.client.loop_stop()


sender = Device(a, "paho-sender", mqtt.MQTTv5)
sleeper = Device(b, "paho-sleeper", clean=False)
sleeper.subscribe("paho/commands/#")
sleeper.close()
for qos in (1, 2):
    sender.publish("paho/commands/light", f"qos{qos}", qos=qos)
sleeper = Device(c, "paho-sleeper", clean=False)
print("session:", sleeper.is_resumed, *(sleeper.receive().payload.decode() for _ in range(2)))

browser = Device(b, "paho-browser", mqtt.MQTTv5, "websockets")
browser.subscribe("paho/questions")
properties = Properties(PacketTypes.PUBLISH)
properties.ResponseTopic = "paho/answers"
properties.UserProperty = [("b", "1"), ("2", "2"), ("b", "3")]
sender.publish("paho/questions", "why", qos=1, properties=properties)
got = browser.receive().properties
print("properties:", got.ResponseTopic, *(f"{name}={value}" for name, value in got.UserProperty))
for device in (sender, sleeper, browser):
    device.close()
