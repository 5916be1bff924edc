import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import org.apache.pulsar.client.api.*;

/**
 * The client of comparison/pulsar.ts. The arguments are the service URLs. Each line of input is a task, and the answer
 * is the task's duration in ms: `publish|consume TOPIC MESSAGES BYTES BATCHED`.
 */
public class PulsarUser {
  static final int CONSUMERS = 4;

  public static void main(String[] urls) throws Exception {
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> {
      System.out.println(error);
      System.exit(1);
    });
    var clients = new ArrayList<PulsarClient>();
    for (var url : urls) clients.add(PulsarClient.builder().serviceUrl(url).operationTimeout(2, TimeUnit.MINUTES).build());
    // Pulsar opens its port before it has created the default namespace.
    for (int left = 120; ; Thread.sleep(500))
      try {
        subscription(clients.get(0), "ready").subscribe().close();
        break;
      } catch (PulsarClientException error) {
        if (left-- == 0) throw error;
      }
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      var task = line.split(" ");
      var messages = Integer.parseInt(task[2]);
      System.out.println(task[0].equals("publish")
          ? publish(clients.get(0), task[1], messages, Integer.parseInt(task[3]), Boolean.parseBoolean(task[4]))
          : consume(clients, task[1], messages));
    }
    System.exit(0);
  }

  static double publish(PulsarClient client, String topic, int messages, int bytes, boolean isBatched) throws Exception {
    subscription(client, topic).subscribe().close();
    var payloads = new byte[1_000][bytes];
    var random = new Random(1);
    for (var payload : payloads) random.nextBytes(payload);
    try (var producer = client.newProducer().topic(topic).enableBatching(isBatched).blockIfQueueFull(true)
        .maxPendingMessages(isBatched ? 10_000 : 1_000).create()) {
      var failure = new AtomicReference<Throwable>();
      var begun = System.nanoTime();
      for (int at = 0; at < messages; at++)
        producer.sendAsync(payloads[at % payloads.length]).exceptionally(error -> {
          failure.set(error);
          return null;
        });
      producer.flush();
      if (failure.get() != null) throw new IOException(failure.get());
      return (System.nanoTime() - begun) / 1e6;
    }
  }

  /** The time includes closing the consumers, which sends their last acknowledgements. */
  static double consume(List<PulsarClient> clients, String topic, int messages) throws Exception {
    var left = new CountDownLatch(messages);
    var consumers = new ArrayList<Consumer<byte[]>>();
    var begun = System.nanoTime();
    for (int at = 0; at < CONSUMERS; at++)
      consumers.add(subscription(clients.get(at % clients.size()), topic).messageListener((consumer, message) -> {
        consumer.acknowledgeAsync(message);
        left.countDown();
      }).subscribe());
    left.await();
    for (var consumer : consumers) consumer.close();
    return (System.nanoTime() - begun) / 1e6;
  }

  static ConsumerBuilder<byte[]> subscription(PulsarClient client, String topic) {
    return client.newConsumer().topic(topic).subscriptionName("workers").subscriptionType(SubscriptionType.Shared);
  }
}
