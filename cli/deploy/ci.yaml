# A job of GitHub Actions with Grapevine as its service. Push the image of Containerfile.dev, and add your registry.
# Steps in a container use the host `grapevine` instead of `localhost`, and port 29092 for Kafka.
on: push
jobs:
  test:
    runs-on: ubuntu-latest
    services:
      grapevine:
        image: grapevine-dev:0.5.0
        ports: ['1883:1883', '5672:5672', '6650:6650', '7400:7400', '8081:8081', '9092:9092', '9324:9324', '61613:61613', '61616:61616']
    env:
      AMQP_URL: amqp://localhost:5672
      KAFKA_BOOTSTRAP_SERVERS: localhost:9092
      SCHEMA_REGISTRY_URL: http://localhost:8081
      AWS_ENDPOINT_URL_SQS: http://localhost:9324
      AWS_ENDPOINT_URL_SNS: http://localhost:9324
      AWS_REGION: us-east-1
      AWS_ACCESS_KEY_ID: test
      AWS_SECRET_ACCESS_KEY: test
      MQTT_URL: mqtt://localhost:1883
      STOMP_URL: stomp://localhost:61613
      PULSAR_URL: pulsar://localhost:6650
    steps:
      - uses: actions/checkout@v4
      - run: npm ci && npm test
