import java.nio.file.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;
import org.apache.pulsar.client.impl.*;
import org.apache.pulsar.client.impl.auth.AuthenticationBasic;

/**
 * The Java consumers of one host in `pulsar-hosts.test.ts`. They behave like the consumers of `pulsar-hosts.py`, and
 * also ask for a receipt for each acknowledgement. Arguments: HOST PHASES URL CERTIFICATE USER PASSWORD
 */
public class PulsarHost {
  static final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();

  static void say(String type, String topic, String fields) {
    var line = "{\"type\":\"%s\",\"topic\":\"%s\",\"subscription\":\"java\",\"at\":%d%s}";
    System.out.println(line.formatted(type, topic, System.nanoTime() / 1000, fields));
  }

  static String stateOf(Consumer<byte[]> consumer, Message<byte[]> message) {
    var connection = ((MessageImpl<?>) ((TopicMessageImpl<?>) message).getMessage()).getCnx().ctx().channel();
    var sinceMs = System.currentTimeMillis() - consumer.getLastDisconnectedTimestamp();
    var state = ",\"state\":\"redelivery %d over %s, last disconnected %d ms ago\"";
    var peer = ((java.net.InetSocketAddress) connection.remoteAddress()).getAddress().getHostAddress();
    return state.formatted(message.getRedeliveryCount(), connection, sinceMs) + ",\"peer\":\"" + peer + "\"";
  }

  static void reportDisconnections(String topic, Consumer<byte[]> consumer) {
    long[] last = {0};
    timer.scheduleWithFixedDelay(() -> {
      var at = consumer.getLastDisconnectedTimestamp();
      if (at > last[0]) say("disconnected", topic, "");
      last[0] = at;
    }, 0, 100, TimeUnit.MILLISECONDS);
  }

  static void onMessage(String topic, Consumer<byte[]> consumer, Message<byte[]> message) {
    var about = ",\"message\":" + new String(message.getData());
    var id = (MessageIdAdv) message.getMessageId();
    var entry = id.getPartitionIndex() + ":" + id.getEntryId();
    var place = ",\"entry\":\"" + entry + "\",\"time\":" + System.currentTimeMillis();
    say("received", topic, about + place + stateOf(consumer, message));
    var random = ThreadLocalRandom.current();
    var isDelayed = !about.contains("\"due\": null");
    if (isDelayed && message.getRedeliveryCount() == 0 && random.nextDouble() < 0.3) {
      consumer.negativeAcknowledge(message);
      return;
    }
    var connection = ((MessageImpl<?>) ((TopicMessageImpl<?>) message).getMessage()).getCnx();
    Runnable acknowledge = () -> {
      say("processed", topic, about);
      // After its connection is lost, a message may already be on its way to another consumer.
      var isOnlyCopy = connection.ctx().channel().isActive();
      consumer.acknowledgeAsync(message).thenRun(() -> {
        if (isOnlyCopy) say("acknowledged", topic, about + stateOf(consumer, message));
      });
    };
    timer.schedule(acknowledge, random.nextDouble() < 0.1 ? random.nextInt(6000) : 0, TimeUnit.MILLISECONDS);
  }

  public static void main(String[] args) throws Exception {
    // The Python program creates the topics.
    while (!Files.exists(Path.of(args[1], "subscribe"))) Thread.sleep(100);
    var login = new AuthenticationBasic();
    login.configure("{\"userId\":\"" + args[4] + "\",\"password\":\"" + args[5] + "\"}");
    var client = PulsarClient.builder().serviceUrl(args[2]).tlsTrustCertsFilePath(args[3]).authentication(login)
        .operationTimeout(120, TimeUnit.SECONDS).build();
    for (var topic : new String[] {"jobs", "orders"}) {
      var subscribed = client.newConsumer().topic(topic).subscriptionName("java")
          .subscriptionType(topic.equals("jobs") ? SubscriptionType.Shared : SubscriptionType.Key_Shared)
          .isAckReceiptEnabled(true).acknowledgmentGroupTime(0, TimeUnit.SECONDS).enableBatchIndexAcknowledgment(true)
          .negativeAckRedeliveryDelay(500, TimeUnit.MILLISECONDS)
          .messageListener((consumer, message) -> onMessage(topic, consumer, message)).subscribe();
      reportDisconnections(topic, subscribed);
      say("subscribed", topic, "");
    }
  }
}
