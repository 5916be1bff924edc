// Three share consumers work through records, which are produced until the standard input ends.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.*;

public class Share {
  static final Set<String> sent = ConcurrentHashMap.newKeySet();
  static final Set<String> accepted = ConcurrentHashMap.newKeySet();
  static final Set<String> confirmed = ConcurrentHashMap.newKeySet();
  static final Set<String> returned = ConcurrentHashMap.newKeySet();
  static volatile boolean isProducing = true, isConsuming = true;
  static String bootstrap;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    bootstrap = args[0];
    var admin = Admin.create(settings());
    admin.createTopics(List.of(new NewTopic("jobs", 3, (short) 3))).all().get();
    var configs = Map.of("share.auto.offset.reset", "earliest", "share.delivery.count.limit", "10").entrySet().stream()
        .map(each -> new AlterConfigOp(new ConfigEntry(each.getKey(), each.getValue()), AlterConfigOp.OpType.SET))
        .toList();
    admin.incrementalAlterConfigs(Map.of(new ConfigResource(ConfigResource.Type.GROUP, "workers"), configs)).all().get();
    var consumers = new ArrayList<Thread>();
    for (var mode : List.of("batch_optimized", "batch_optimized", "record_limit"))
      consumers.add(new Thread(() -> consume(mode)));
    consumers.forEach(Thread::start);
    // The group must have its position before the first record, because a peer may learn of the configs late.
    while (positions(admin).filter(Objects::nonNull).count() < 3) Thread.sleep(200);
    var producer = new Thread(Share::produce);
    producer.start();
    System.in.readAllBytes();
    isProducing = false;
    producer.join();
    while (positions(admin).anyMatch(each -> each.lag().get() > 0)) Thread.sleep(200);
    isConsuming = false;
    for (var consumer : consumers) consumer.join();
    sent.removeAll(accepted);
    System.out.println("lost: " + sent + ", returned after a confirmed acknowledgement: " + returned);
    System.exit(0);
  }

  static java.util.stream.Stream<SharePartitionOffsetInfo> positions(Admin admin) throws Exception {
    var listed = admin.listShareGroupOffsets(Map.of("workers", new ListShareGroupOffsetsSpec()));
    return listed.partitionsToOffsetInfo("workers").get().values().stream();
  }

  static void produce() {
    try (var producer = new KafkaProducer<>(settings(), new StringSerializer(), new StringSerializer())) {
      for (int at = 0; isProducing; at++) {
        var value = String.valueOf(at);
        producer.send(new ProducerRecord<>("jobs", at % 3, null, value), (metadata, error) -> {
          if (error == null) sent.add(value);
        });
        if (at % 10 == 0) java.util.concurrent.locks.LockSupport.parkNanos(50_000_000);
      }
    }
  }

  /** Releases every seventh record once, and renews every eleventh once. */
  static void consume(String mode) {
    var settings = settings();
    settings.putAll(Map.of("group.id", "workers", "share.acknowledgement.mode", "explicit"));
    settings.putAll(Map.of("share.acquire.mode", mode, "max.poll.records", "50"));
    var renewed = new HashSet<String>();
    try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("jobs"));
      while (isConsuming) {
        var done = new ArrayList<ConsumerRecord<String, String>>();
        var records = consumer.poll(Duration.ofMillis(200));
        // If commitSync() goes to several brokers, the client of Kafka 4.3 looks for renewals only if the last broker
        // to answer had one. Otherwise it waits for ever, on Kafka too.
        boolean mayRenew = records.partitions().size() == 1;
        for (var record : records) {
          if (confirmed.contains(record.value())) returned.add(record.value());
          int number = Integer.parseInt(record.value());
          if (number % 7 == 0 && record.deliveryCount().get() == 1) consumer.acknowledge(record, AcknowledgeType.RELEASE);
          else if (mayRenew && number % 11 == 0 && renewed.add(record.value()))
            consumer.acknowledge(record, AcknowledgeType.RENEW);
          else {
            accepted.add(record.value());
            consumer.acknowledge(record, AcknowledgeType.ACCEPT);
            done.add(record);
          }
        }
        consumer.commitSync().forEach((partition, error) -> {
          for (var record : done)
            if (error.isEmpty() && record.partition() == partition.partition()) confirmed.add(record.value());
        });
        if (!done.isEmpty()) System.out.println(confirmed.size());
      }
    }
  }

  static Map<String, Object> settings() {
    return new HashMap<>(Map.of("bootstrap.servers", bootstrap));
  }
}
