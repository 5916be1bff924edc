// Changes the group.protocol of three consumers one at a time, to "consumer" and back, while a producer writes.
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

public class Rolling {
  static String bootstrap;

  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
      error.printStackTrace();
      Runtime.getRuntime().halt(1);
    });
    bootstrap = args[0];
    var admin = Admin.create(settings());
    for (var assignor : List.of(RangeAssignor.class, CooperativeStickyAssignor.class)) new Group(admin, assignor).roll();
    System.exit(0);
  }

  static class Group {
    final Admin admin;
    final Class<?> assignor;
    /** The name of the group and of its topic. */
    final String name;
    final Map<TopicPartition, Member> owners = new ConcurrentHashMap<>();
    /** A record can arrive twice after a cooperative rebalance, also with Kafka. */
    final Set<Integer> values = ConcurrentHashMap.newKeySet();
    final AtomicInteger sent = new AtomicInteger();
    final List<Member> members = new ArrayList<>();
    volatile boolean isOver;

    Group(Admin admin, Class<?> assignor) {
      this.admin = admin;
      this.assignor = assignor;
      name = assignor.getSimpleName();
    }

    void roll() throws Exception {
      admin.createTopics(List.of(new NewTopic(name, 6, (short) 3))).all().get();
      var producer = new KafkaProducer<>(settings(), new IntegerSerializer(), new IntegerSerializer());
      var timer = Executors.newSingleThreadScheduledExecutor();
      Runnable send = () -> {
        int value = sent.getAndIncrement();
        producer.send(new ProducerRecord<>(name, value % 6, value, value));
      };
      timer.scheduleWithFixedDelay(send, 0, 10, TimeUnit.MILLISECONDS);
      for (int at = 0; at < 3; at++) members.add(new Member("classic"));
      var types = new ArrayList<>(List.of(settledType()));
      for (var protocol : List.of("consumer", "classic"))
        for (int at = 0; at < 3; at++) {
          members.get(at).close();
          members.set(at, new Member(protocol));
          types.add(settledType());
        }
      timer.shutdown();
      timer.awaitTermination(1, TimeUnit.MINUTES);
      producer.close();
      until(() -> values.size() == sent.get());
      isOver = true;
      for (var member : members) member.close();
      System.out.println(name + ": " + String.join(" ", types));
    }

    /** Waits until the group is stable, and each member has read from its two partitions. */
    String settledType() throws Exception {
      Callable<ConsumerGroupDescription> describe = () -> admin.describeConsumerGroups(List.of(name)).all().get().get(name);
      until(() -> members.stream().allMatch(each -> each.hasRead && Collections.frequency(owners.values(), each) == 2));
      until(() -> describe.call().groupState() == GroupState.STABLE);
      return describe.call().type().toString();
    }

    /** A consumer in its own thread. It commits automatically. */
    class Member extends Thread implements ConsumerRebalanceListener {
      final KafkaConsumer<Integer, Integer> consumer;
      volatile boolean hasRead, isClosing;

      Member(String protocol) {
        var settings = settings();
        settings.putAll(Map.of("group.id", name, "group.protocol", protocol, "auto.offset.reset", "earliest"));
        if (protocol.equals("classic"))
          settings.putAll(Map.of("partition.assignment.strategy", assignor.getName(), "heartbeat.interval.ms", 300));
        consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(), new IntegerDeserializer());
        start();
      }

      public void run() {
        consumer.subscribe(List.of(name), this);
        while (!isClosing)
          for (var record : consumer.poll(Duration.ofMillis(100))) {
            values.add(record.value());
            hasRead = true;
          }
        consumer.close();
      }

      public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        for (var partition : partitions)
          if (owners.put(partition, this) != null) fail(partition + " has two owners");
      }

      public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        for (var partition : partitions) owners.remove(partition, this);
      }

      public void onPartitionsLost(Collection<TopicPartition> partitions) {
        // The client also calls this if it closes during a rebalance, as the last members do.
        if (!isOver) fail("a member was fenced, and lost " + partitions);
        onPartitionsRevoked(partitions);
      }

      void close() throws InterruptedException {
        isClosing = true;
        join();
      }
    }
  }

  /** A consumer would catch an exception of its listener. */
  static void fail(String reason) {
    System.err.println(reason);
    Runtime.getRuntime().halt(1);
  }

  static Map<String, Object> settings() {
    return new HashMap<>(Map.of("bootstrap.servers", bootstrap));
  }

  static void until(Callable<Boolean> condition) throws Exception {
    long endsAt = System.nanoTime() + TimeUnit.MINUTES.toNanos(2);
    while (!condition.call()) {
      if (System.nanoTime() > endsAt) throw new IllegalStateException("the condition did not become true");
      Thread.sleep(100);
    }
  }
}
