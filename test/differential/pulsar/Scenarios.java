import static java.util.concurrent.TimeUnit.*;
import static org.apache.pulsar.client.api.SubscriptionType.*;

import java.nio.file.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.pulsar.client.api.*;

/**
 * Plays generated scenarios. The arguments are a file of jobs, the number of threads, and the service URLs.
 * A job is a line with a seed, and optionally the number of messages that each receiving step waits for.
 * Prints one line for each job: the seed and the steps with their results, separated by tabs.
 */
public class Scenarios {
  /** Without an expected number, a step receives until no message has come for this long. */
  static final long QUIET_MS = 1_500;
  /** After the expected number, a step listens this long for a message that should not come. */
  static final long SURPLUS_MS = 50;
  static final long PATIENCE_MS = 20_000;
  static final String RUN = Long.toString(System.currentTimeMillis(), 36);
  static final List<PulsarClient> clients = new ArrayList<>();

  record Held(Consumer<String> consumer, Message<String> message) {}
  record Sent(MessageId id, int batch) {}

  final Random random;
  final Iterator<String> expected;
  final String topic;
  final SubscriptionType type;
  final boolean isShared, acksByIndex;
  final List<String> trace = new ArrayList<>();
  final List<Sent> sent = new ArrayList<>();
  final List<Consumer<String>> consumers = new ArrayList<>();
  final TreeMap<Integer, Held> held = new TreeMap<>();
  final Set<String> redelivered = new HashSet<>();
  final Map<String, Integer> countsAtConnect = new HashMap<>();
  /** Pulsar also forgets the count of a batch when a part of the batch is acknowledged. */
  final Set<Integer> uncounted = new HashSet<>();
  Producer<String> single, batching;

  Scenarios(int seed, Iterator<String> expected) {
    this.random = new Random(new SplittableRandom(seed).nextLong());
    this.expected = expected;
    topic = "differential-" + RUN + "-" + seed;
    type = List.of(Exclusive, Shared, Failover, Key_Shared).get(seed % 4);
    isShared = type == Shared || type == Key_Shared;
    acksByIndex = random.nextBoolean();
  }

  PulsarClient anyClient() {
    return clients.get(random.nextInt(3) % clients.size());
  }

  void play() throws Exception {
    trace.add(type + (acksByIndex ? " by index" : ""));
    var compression = CompressionType.values()[random.nextInt(CompressionType.values().length)];
    var builder = anyClient().newProducer(Schema.STRING).topic(topic).compressionType(compression);
    single = builder.clone().enableBatching(false).create();
    batching = builder.batchingMaxPublishDelay(1, HOURS).create();
    connect();
    send();
    for (int step = 0; step < 10; step++) {
      switch (random.nextInt(12)) {
        case 0, 1 -> send();
        case 2, 3, 4 -> acknowledge();
        case 5 -> { if (isShared) refuseOne(); else acknowledgeUpTo(); }
        case 6 -> redeliver();
        case 7, 8 -> reconnect();
        case 9 -> seek();
        case 10 -> read();
        default -> sendDelayed();
      }
    }
    reconnect();
  }

  void connect() throws Exception {
    for (int count = type == Exclusive ? 1 : 1 + random.nextInt(2); consumers.size() < count; )
      consumers.add(anyClient().newConsumer(Schema.STRING).topic(topic).subscriptionName("s").subscriptionType(type)
          .consumerName("c" + consumers.size()).enableBatchIndexAcknowledgment(acksByIndex)
          .isAckReceiptEnabled(true).acknowledgmentGroupTime(0, SECONDS).negativeAckRedeliveryDelay(100, MILLISECONDS)
          .priorityLevel(type == Failover ? consumers.size() : 0).startPaused(true).subscribe());
    consumers.forEach(Consumer::resume);
    countsAtConnect.clear();
  }

  void send() throws Exception {
    var sizes = new ArrayList<Integer>();
    for (int left = 1 + random.nextInt(3); left > 0; left--) {
      int size = random.nextInt(5), first = sent.size();
      var key = "k" + random.nextInt(4);
      var sending = new ArrayList<CompletableFuture<MessageId>>();
      for (int i = 0; i < Math.max(1, size); i++)
        sending.add((size == 0 ? single : batching).newMessage().key(key).value("" + (first + i)).sendAsync());
      batching.flush();
      for (var each : sending) sent.add(new Sent(each.get(), first));
      sizes.add(size);
    }
    receive("send batches of " + sizes);
  }

  /** Only shared subscriptions wait, so the other types receive this message at once. */
  void sendDelayed() throws Exception {
    var id = single.newMessage().key("delayed").value("" + sent.size()).deliverAfter(1, HOURS).send();
    sent.add(new Sent(id, sent.size()));
    receive("send with a delay");
  }

  void acknowledge() throws Exception {
    var values = held.keySet().stream().filter(value -> random.nextInt(3) > 0).toList();
    for (int value : values) held.get(value).consumer().acknowledge(held.remove(value).message());
    for (int value : values) if (acksByIndex && redelivered.contains("" + value)) uncounted.add(sent.get(value).batch());
    trace.add("acknowledge " + values);
  }

  void acknowledgeUpTo() throws Exception {
    if (held.isEmpty()) return;
    int value = anyHeld();
    held.get(value).consumer().acknowledgeCumulative(held.get(value).message());
    held.headMap(value, true).clear();
    trace.add("acknowledge up to " + value);
  }

  void refuseOne() throws Exception {
    if (held.isEmpty()) return;
    int value = anyHeld();
    held.get(value).consumer().negativeAcknowledge(held.get(value).message());
    held.keySet().removeIf(other -> sent.get(other).batch() == sent.get(value).batch());
    receive("refuse " + value);
  }

  void redeliver() throws Exception {
    if (consumers.size() > 1) return;
    held.clear();
    consumers.get(0).redeliverUnacknowledgedMessages();
    receive("redeliver");
  }

  void reconnect() throws Exception {
    disconnect();
    connect();
    receive("reconnect");
  }

  void disconnect() throws Exception {
    // The consumer on standby leaves first, so that it never becomes the active one.
    while (!consumers.isEmpty()) consumers.remove(consumers.size() - 1).close();
    held.clear();
  }

  /** A consumer filters messages by its own last seek, so new consumers show where the subscription really is. */
  void seek() throws Exception {
    int value = random.nextInt(-2, sent.size());
    var id = value == -2 ? MessageId.latest : value == -1 ? MessageId.earliest : sent.get(value).id();
    // Pulsar can remember the acknowledged part of a batch across a seek, but peers deliver the whole batch again.
    if (acksByIndex) for (var each : held.values()) each.consumer().acknowledge(each.message());
    while (consumers.size() > 1) consumers.remove(1).close();
    consumers.get(0).seek(id);
    // If a consumer is closed while it reconnects, the client closes the connection that all scenarios share.
    while (!consumers.get(0).isConnected()) Thread.sleep(25);
    disconnect();
    connect();
    receive("seek to " + (value == -2 ? "latest" : value == -1 ? "earliest" : value));
  }

  void read() throws Exception {
    int value = random.nextInt(-1, sent.size());
    var isInclusive = random.nextBoolean();
    var builder = anyClient().newReader(Schema.STRING).topic(topic)
        .startMessageId(value < 0 ? MessageId.earliest : sent.get(value).id());
    try (var reader = (isInclusive ? builder.startMessageIdInclusive() : builder).create()) {
      var values = new ArrayList<String>();
      while (reader.hasMessageAvailable()) {
        var message = reader.readNext((int) PATIENCE_MS, MILLISECONDS);
        values.add(message == null ? "nothing" : message.getValue());
        if (message == null) break;
      }
      trace.add("read " + (isInclusive ? "from " : "after ") + value + ": " + String.join(" ", values));
    }
  }

  int anyHeld() {
    return new ArrayList<>(held.keySet()).get(random.nextInt(held.size()));
  }

  /** A result lists each message as VALUE/INDEX_IN_BATCH/REDELIVERIES, and for failover adds the consumer. */
  void receive(String step) throws Exception {
    int count = expected.hasNext() ? Integer.parseInt(expected.next()) : -1;
    var received = new ArrayList<Held>();
    for (long last = System.nanoTime(); ; ) {
      long limit = count < 0 ? QUIET_MS : received.size() < count ? PATIENCE_MS : SURPLUS_MS;
      boolean isLate = NANOSECONDS.toMillis(System.nanoTime() - last) > limit;
      int before = received.size();
      for (var consumer : consumers)
        for (Message<String> message; (message = consumer.receive(0, SECONDS)) != null; )
          received.add(new Held(consumer, message));
      if (received.size() > before) last = System.nanoTime();
      else if (isLate) break;
      Thread.sleep(25);
    }
    var owners = new HashMap<String, Consumer<String>>();
    for (var each : received) {
      held.put(Integer.parseInt(each.message().getValue()), each);
      var owner = owners.put(each.message().getKey(), each.consumer());
      if (type == Key_Shared && owner != null && owner != each.consumer()) trace.add("a key has two consumers");
    }
    // A shared subscription promises no order, and a key-shared one only the order within each key.
    if (type == Shared) received.sort(Comparator.comparing(each -> Integer.parseInt(each.message().getValue())));
    if (type == Key_Shared) received.sort(Comparator.comparing(each -> each.message().getKey()));
    var listed = new StringJoiner(" ", step + " => " + received.size() + ": ", "");
    for (var each : received) {
      var message = each.message();
      int index = ((MessageIdAdv) message.getMessageId()).getBatchIndex();
      var consumer = type == Failover ? "/" + each.consumer().getConsumerName() : "";
      listed.add(message.getValue() + "/" + index + "/" + redeliveriesOf(message) + consumer);
    }
    trace.add(listed.toString());
  }

  /** Pulsar forgets the counts when the last consumer leaves, but peers keep them. So count from the last connect. */
  String redeliveriesOf(Message<String> message) {
    int count = message.getRedeliveryCount();
    countsAtConnect.putIfAbsent(message.getValue(), redelivered.contains(message.getValue()) ? count : 0);
    if (count > 0) redelivered.add(message.getValue());
    var isUncounted = uncounted.contains(sent.get(Integer.parseInt(message.getValue())).batch());
    return isUncounted ? "?" : "" + (count - countsAtConnect.get(message.getValue()));
  }

  static void run(String job) {
    var words = List.of(job.split(" ")).iterator();
    int seed = Integer.parseInt(words.next());
    var scenario = new Scenarios(seed, words);
    try {
      scenario.play();
      scenario.disconnect();
      scenario.single.close();
      scenario.batching.close();
    } catch (Exception error) {
      scenario.trace.add("failed: " + error.toString().replaceAll("\\s+", " "));
    }
    System.out.println(seed + "\t" + String.join("\t", scenario.trace));
  }

  public static void main(String[] args) throws Exception {
    for (var url : Arrays.copyOfRange(args, 2, args.length))
      clients.add(PulsarClient.builder().serviceUrl(url).memoryLimit(0, SizeUnit.BYTES).build());
    var threads = Executors.newFixedThreadPool(Integer.parseInt(args[1]));
    for (var job : Files.readAllLines(Path.of(args[0]))) threads.execute(() -> run(job));
    threads.shutdown();
    threads.awaitTermination(1, DAYS);
    System.exit(0);
  }
}
