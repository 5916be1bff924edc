"""Logs in over TLS. The arguments are the trusted certificate, a valid and an invalid token, and two service URLs."""
import logging
import sys

import pulsar
from ending import end
from pulsar import AuthenticationBasic, AuthenticationToken

certificate, token, forged, first, second = sys.argv[1:]


def connect(url, authentication, seconds=60):
    return pulsar.Client(url, authentication=authentication, tls_trust_certs_file_path=certificate,
                         tls_validate_hostname=True, operation_timeout_seconds=seconds, logger=logging.getLogger())


def refusal(client, topic):
    try:
        client.create_producer(topic)
    except pulsar.PulsarException as error:
        return type(error).__name__
    finally:
        client.close()
    return "accepted"


reader = connect(first, AuthenticationBasic("shop", "password of shop"))
writer = connect(second, AuthenticationToken(token))
consumer = reader.subscribe("orders", "s")
writer.create_producer("orders").send(b"tea")
print("received:", consumer.receive(60_000).data().decode())
reader.close()
print("another topic:", refusal(writer, "salaries"))
# As with a Pulsar broker, this client repeats a refused login until its operation times out.
print("a forged token:", refusal(connect(first, AuthenticationToken(forged), seconds=2), "orders"))
end()
