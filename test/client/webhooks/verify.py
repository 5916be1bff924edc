"""Prints whether the library accepts each request of the JSON on standard input."""
import json
import sys

from standardwebhooks import Webhook, WebhookVerificationError


def accepts(secret, request):
    try:
        Webhook(secret).verify(request["text"], request["headers"])
        return True
    except WebhookVerificationError:
        return False


print(json.dumps([accepts(secret, request) for secret, request in json.load(sys.stdin)]))
