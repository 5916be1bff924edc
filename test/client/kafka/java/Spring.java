// Uses Spring for Apache Kafka: declared topics, a transactional template, listeners and a dead letter topic.
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.common.serialization.*;
import org.springframework.context.annotation.*;
import org.springframework.kafka.annotation.*;
import org.springframework.kafka.config.*;
import org.springframework.kafka.core.*;
import org.springframework.kafka.listener.*;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.util.backoff.FixedBackOff;

public class Spring {
  static String bootstrap;
  static final BlockingQueue<String> shipped = new LinkedBlockingQueue<>(), dead = new LinkedBlockingQueue<>();

  public static void main(String[] args) throws Exception {
    bootstrap = args[0];
    try (var context = new AnnotationConfigApplicationContext(Shop.class)) {
      KafkaTemplate<String, String> template = context.getBean(Shop.class).template;
      template.executeInTransaction(operations -> {
        for (var order : List.of("tea", "poison", "milk")) operations.send("orders", "customer", order);
        return null;
      });
      System.out.println("shipped: " + shipped.take() + " " + shipped.take());
      System.out.println("dead: " + dead.take());
    }
  }

  @EnableKafka
  @Configuration(proxyBeanMethods = false)
  public static class Shop {
    final DefaultKafkaProducerFactory<String, String> producers = new DefaultKafkaProducerFactory<>(
        Map.of("bootstrap.servers", bootstrap, "transactional.id", "shop-", "compression.type", "lz4"),
        new StringSerializer(), new StringSerializer());
    final KafkaTemplate<String, String> template = new KafkaTemplate<>(producers);

    @Bean
    public KafkaAdmin admin() {
      return new KafkaAdmin(Map.of("bootstrap.servers", bootstrap));
    }

    @Bean
    public KafkaAdmin.NewTopics topics() {
      return new KafkaAdmin.NewTopics(
          TopicBuilder.name("orders").partitions(3).replicas(3).build(),
          TopicBuilder.name("orders-dlt").partitions(3).build(),
          TopicBuilder.name("shipments").compact().build());
    }

    @Bean
    public ConcurrentKafkaListenerContainerFactory<String, String> kafkaListenerContainerFactory() {
      var factory = new ConcurrentKafkaListenerContainerFactory<String, String>();
      factory.setConsumerFactory(new DefaultKafkaConsumerFactory<>(
          Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest", "isolation.level", "read_committed"),
          new StringDeserializer(), new StringDeserializer()));
      factory.getContainerProperties().setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
      factory.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(
          new DeadLetterPublishingRecoverer(template), new FixedBackOff(0, 1), template, true));
      return factory;
    }

    // The shipment of a failed order is rolled back with the listener's transaction.
    @KafkaListener(id = "shipping", topics = "orders")
    public void onOrder(String order) throws Exception {
      template.send("shipments", order, order).get();
      if (order.equals("poison")) throw new IllegalArgumentException(order);
    }

    @KafkaListener(id = "tracking", topics = "shipments")
    public void onShipment(String order) {
      shipped.add(order);
    }

    @KafkaListener(id = "support", topics = "orders-dlt")
    public void onDeadLetter(String order) {
      dead.add(order);
    }
  }
}
