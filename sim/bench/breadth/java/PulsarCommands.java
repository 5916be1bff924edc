import java.util.*;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import org.apache.pulsar.client.api.*;

/** Pulsar, with a shared subscription, and producers that do not batch. */
public class PulsarCommands extends Commands {
  final PulsarClient client;
  final Map<String, Producer<byte[]>> producers = new HashMap<>();

  public static void main(String[] args) throws Exception {
    var commands = new PulsarCommands(PulsarClient.builder().serviceUrl("pulsar://127.0.0.1:" + args[0]).build());
    commands.awaitNamespace();
    commands.run();
  }

  PulsarCommands(PulsarClient client) {
    this.client = client;
  }

  /** Pulsar opens its port before it has created the default namespace. */
  void awaitNamespace() throws Exception {
    for (int left = 120; ; Thread.sleep(250))
      try {
        consume("log", "first", body -> {}).close();
        return;
      } catch (PulsarClientException error) {
        if (left-- == 0) throw error;
      }
  }

  CompletableFuture<?> send(String kind, String name, String body) throws PulsarClientException {
    if (!producers.containsKey(name)) producers.put(name, client.newProducer().topic(name).enableBatching(false).create());
    return producers.get(name).sendAsync(body.getBytes());
  }

  AutoCloseable consume(String kind, String name, Consumer<String> onBody) throws PulsarClientException {
    return client.newConsumer().topic(name).subscriptionName("workers").subscriptionType(SubscriptionType.Shared)
        .messageListener((consumer, message) -> {
          consumer.acknowledgeAsync(message).exceptionally(Commands::exit);
          onBody.accept(new String(message.getData()));
        })
        .subscribe();
  }
}
