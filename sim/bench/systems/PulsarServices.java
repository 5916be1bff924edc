import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;

/** The Pulsar services of everyday/java.ts. Each has a shared subscription, and a producer that does not batch. */
public class PulsarServices {
  static final Map<String, PulsarClient> clients = new HashMap<>();

  public static void main(String[] none) throws Exception {
    Thread.currentThread().setUncaughtExceptionHandler((thread, error) -> exit(error));
    var input = new BufferedReader(new InputStreamReader(System.in));
    var producers = new HashMap<String, Producer<byte[]>>();
    for (String line; (line = input.readLine()) != null; ) {
      var words = line.split(" ", 3);
      Runnable report = () -> System.out.println("done " + words[1]);
      if (words[0].equals("open")) {
        producers.put(words[1], open(words[1], words[2].split(" ")));
        report.run();
      } else producers.get(words[1]).sendAsync(words[2].getBytes()).thenRun(report).exceptionally(PulsarServices::exit);
    }
    System.exit(0);
  }

  static Producer<byte[]> open(String name, String[] ports) throws Exception {
    var worker = clientAt("worker", ports[1]).newConsumer().topic(name).subscriptionName("workers")
        .subscriptionType(SubscriptionType.Shared).messageListener((consumer, message) -> {
          System.out.println("got " + name + " " + new String(message.getData()));
          consumer.acknowledgeAsync(message);
        });
    // Pulsar opens its port before it has created the default namespace.
    for (int left = 120; ; Thread.sleep(500))
      try {
        worker.subscribe();
        return clientAt("sender", ports[0]).newProducer().topic(name).enableBatching(false).create();
      } catch (PulsarClientException error) {
        if (left-- == 0) throw error;
      }
  }

  /** A client has many threads, so the services share one for each role. */
  static PulsarClient clientAt(String role, String port) throws PulsarClientException {
    if (!clients.containsKey(role + port))
      clients.put(role + port, PulsarClient.builder().serviceUrl("pulsar://127.0.0.1:" + port).build());
    return clients.get(role + port);
  }

  static Void exit(Throwable error) {
    error.printStackTrace();
    System.exit(1);
    return null;
  }
}
