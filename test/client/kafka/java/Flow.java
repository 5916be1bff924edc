// Uses the Java client with one kind of group: "classic", "cooperative" or "consumer" (KIP-848).
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.*;

public class Flow {
  static String bootstrap, kind, topic;
  static Admin admin;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    bootstrap = args[0];
    kind = args[1];
    topic = "java-" + kind;
    admin = Admin.create(settings());
    var topics = List.of(new NewTopic(topic, 6, (short) 3), new NewTopic(topic + "-out", 1, (short) 3));
    admin.createTopics(topics).all().get();
    until(() -> admin.describeCluster().nodes().get().size() == 3);
    group();
    staticMembers();
    transactions();
    System.exit(0);
  }

  static void group() throws Exception {
    var first = new Member("shared");
    until(() -> first.owned.size() == 6);
    var second = new Member("shared");
    until(() -> first.owned.size() == 3 && second.owned.size() == 3);
    System.out.println("revoked for a second member: " + first.revoked);
    for (var compression : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
      try (var producer = producer("compression.type", compression, "linger.ms", "100")) {
        var sent = new ArrayList<Future<RecordMetadata>>();
        for (int at = 0; at < 60; at++)
          sent.add(producer.send(new ProducerRecord<>(topic, at % 6, "key", compression + at)));
        for (var each : sent) each.get();
      }
    }
    until(() -> committed("shared") == 300);
    var all = new HashSet<>(first.values);
    all.addAll(second.values);
    System.out.println("consumed: " + first.values.size() + " + " + second.values.size() + ", distinct: " + all.size());
    var described = admin.describeConsumerGroups(List.of(topic + "-shared")).all().get().get(topic + "-shared");
    System.out.println("described: " + described.type() + " with " + described.members().size() + " members");
    first.close();
    until(() -> second.owned.size() == 6);
    try (var producer = producer()) {
      for (int at = 0; at < 6; at++) producer.send(new ProducerRecord<>(topic, at, "key", "late"));
    }
    until(() -> committed("shared") == 306);
    System.out.println("after the first member left: " + (second.values.size() - 150));
    second.close();
  }

  static void staticMembers() throws Exception {
    var staying = new Member("static", "group.instance.id", "staying");
    until(() -> staying.owned.size() == 6);
    var leaving = new Member("static", "group.instance.id", "returning");
    until(() -> staying.owned.size() == 3 && leaving.owned.size() == 3);
    var partitions = Set.copyOf(leaving.owned);
    int revoked = staying.revoked.get();
    leaving.close();
    var returned = new Member("static", "group.instance.id", "returning");
    until(() -> returned.owned.equals(partitions));
    System.out.println("revoked for a static member's restart: " + (staying.revoked.get() - revoked));
    returned.close();
    staying.close();
  }

  static void transactions() throws Exception {
    var out = topic + "-out";
    var consumer = consumer("copier", "max.poll.records", "1");
    consumer.subscribe(List.of(topic));
    var old = producer("transactional.id", topic);
    old.initTransactions();
    for (var value : List.of("first", "aborted", "second")) {
      ConsumerRecords<String, String> records;
      do records = consumer.poll(Duration.ofMillis(100));
      while (records.isEmpty());
      old.beginTransaction();
      old.send(new ProducerRecord<>(out, value)).get();
      var offset = new OffsetAndMetadata(value.equals("aborted") ? 40 : 1);
      var partition = new TopicPartition(topic, value.length() % 6);
      old.sendOffsetsToTransaction(Map.of(partition, offset), consumer.groupMetadata());
      if (value.equals("aborted")) old.abortTransaction();
      else old.commitTransaction();
    }
    consumer.close();
    old.beginTransaction();
    old.send(new ProducerRecord<>(out, "fenced")).get();
    var next = producer("transactional.id", topic);
    next.initTransactions();
    try {
      old.commitTransaction();
    } catch (ProducerFencedException | InvalidProducerEpochException expected) {
      System.out.println("the old producer is fenced");
    }
    next.beginTransaction();
    next.send(new ProducerRecord<>(out, "last"));
    next.commitTransaction();
    for (var isolation : List.of("read_committed", "read_uncommitted")) {
      try (var reader = consumer(isolation, "isolation.level", isolation)) {
        reader.subscribe(List.of(out));
        var values = new ArrayList<String>();
        while (!values.contains("last"))
          reader.poll(Duration.ofMillis(100)).forEach(record -> values.add(record.value()));
        System.out.println(isolation + ": " + String.join(" ", values));
      }
    }
    System.out.println("offsets in transactions: " + committed("copier"));
  }

  /** A consumer in its own thread, which commits what it has read. */
  static class Member extends Thread implements ConsumerRebalanceListener {
    final Set<TopicPartition> owned = ConcurrentHashMap.newKeySet();
    final List<String> values = new CopyOnWriteArrayList<>();
    final AtomicInteger revoked = new AtomicInteger();
    final KafkaConsumer<String, String> consumer;
    volatile boolean isClosing;

    Member(String group, String... more) {
      consumer = consumer(group, more);
      start();
    }

    public void run() {
      consumer.subscribe(List.of(topic), this);
      while (!isClosing) {
        var records = consumer.poll(Duration.ofMillis(100));
        records.forEach(record -> values.add(record.value()));
        if (!records.isEmpty()) consumer.commitAsync();
      }
      consumer.close();
    }

    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
      owned.addAll(partitions);
    }

    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
      revoked.addAndGet(partitions.size());
      owned.removeAll(partitions);
    }

    void close() throws InterruptedException {
      isClosing = true;
      join();
    }
  }

  static long committed(String group) throws Exception {
    var offsets = admin.listConsumerGroupOffsets(topic + "-" + group).partitionsToOffsetAndMetadata().get();
    return offsets.values().stream().mapToLong(OffsetAndMetadata::offset).sum();
  }

  static KafkaProducer<String, String> producer(String... more) {
    return new KafkaProducer<>(settings(more), new StringSerializer(), new StringSerializer());
  }

  static KafkaConsumer<String, String> consumer(String group, String... more) {
    var settings = settings(more);
    settings.putAll(Map.of("group.id", topic + "-" + group, "auto.offset.reset", "earliest"));
    settings.put("enable.auto.commit", false);
    if (kind.equals("consumer")) settings.put("group.protocol", "consumer");
    else settings.put("heartbeat.interval.ms", 300);
    if (kind.equals("cooperative"))
      settings.put("partition.assignment.strategy", CooperativeStickyAssignor.class.getName());
    return new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
  }

  static Map<String, Object> settings(String... pairs) {
    var settings = new HashMap<String, Object>(Map.of("bootstrap.servers", bootstrap));
    for (int at = 0; at < pairs.length; at += 2) settings.put(pairs[at], pairs[at + 1]);
    return settings;
  }

  static void until(Callable<Boolean> condition) throws Exception {
    long endsAt = System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
    while (!condition.call()) {
      if (System.nanoTime() > endsAt) throw new IllegalStateException("the condition did not become true");
      Thread.sleep(100);
    }
  }
}
