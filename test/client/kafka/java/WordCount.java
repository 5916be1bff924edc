// Counts the words of its standard input with Kafka Streams, and prints each committed count as "WORD COUNT".
import java.io.*;
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

public class WordCount {
  public static void main(String[] args) throws Exception {
    Thread.setDefaultUncaughtExceptionHandler((thread, error) -> fail(error));
    Map<String, Object> cluster = Map.of("bootstrap.servers", args[0]);
    try (var admin = Admin.create(cluster)) {
      var topics = List.of(new NewTopic("lines", 3, (short) 3), new NewTopic("counts", 3, (short) 3));
      admin.createTopics(topics).all().get();
    }
    count(cluster);
    new Thread(() -> print(cluster)).start();
    var producer = new KafkaProducer<>(cluster, new StringSerializer(), new StringSerializer());
    var input = new BufferedReader(new InputStreamReader(System.in));
    int number = 0;
    for (String line; (line = input.readLine()) != null; ) {
      producer.send(new ProducerRecord<>("lines", "line " + number++, line), (stored, error) -> {
        if (error != null) fail(error);
      });
    }
    System.exit(0);
  }

  static void count(Map<String, Object> cluster) {
    var builder = new StreamsBuilder();
    builder.stream("lines", Consumed.with(Serdes.String(), Serdes.String()))
        .flatMapValues(line -> List.of(line.split(" ")))
        .groupBy((key, word) -> word, Grouped.with(Serdes.String(), Serdes.String()))
        .count()
        .toStream()
        .to("counts", Produced.with(Serdes.String(), Serdes.Long()));
    var settings = new Properties();
    settings.putAll(cluster);
    settings.put("application.id", "word-count");
    settings.put("processing.guarantee", "exactly_once_v2");
    settings.put("num.stream.threads", 2);
    // Without a cache, every word yields one count, so a lost or repeated record shows in the output.
    settings.put("statestore.cache.max.bytes", 0);
    var streams = new KafkaStreams(builder.build(), settings);
    streams.setUncaughtExceptionHandler(error -> {
      fail(error);
      return null;
    });
    streams.start();
  }

  static void print(Map<String, Object> cluster) {
    var settings = new HashMap<>(cluster);
    settings.putAll(Map.of("isolation.level", "read_committed", "auto.offset.reset", "earliest"));
    var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new LongDeserializer());
    // The partitions are assigned by hand, because a rebalance may deliver records again.
    consumer.assign(List.of(0, 1, 2).stream().map(at -> new TopicPartition("counts", at)).toList());
    while (true) {
      for (var record : consumer.poll(Duration.ofSeconds(1))) System.out.println(record.key() + " " + record.value());
    }
  }

  static void fail(Throwable error) {
    error.printStackTrace();
    Runtime.getRuntime().halt(1);
  }
}
