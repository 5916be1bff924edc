import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** Sends and receives until the input has a line. The arguments are the brokers, the token endpoint and the scopes. */
public class Renew {
  public static void main(String[] args) throws Exception {
    System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", args[1]);
    var oauth = "org.apache.kafka.common.security.oauthbearer.";
    var settings = new HashMap<String, Object>(Map.of(
        "bootstrap.servers", args[0], "group.id", "java", "auto.offset.reset", "earliest",
        "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "OAUTHBEARER",
        "sasl.oauthbearer.token.endpoint.url", args[1],
        "sasl.login.callback.handler.class", oauth + "OAuthBearerLoginCallbackHandler",
        "sasl.jaas.config", oauth + "OAuthBearerLoginModule required clientId=app clientSecret=secret scope=\"" + args[2] + "\";"));
    settings.put("sasl.login.refresh.min.period.seconds", "0");
    settings.put("sasl.login.refresh.buffer.seconds", "0");
    settings.put("sasl.login.refresh.window.factor", "0.5");
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("java"));
      for (int count = 0; count == 0 || System.in.available() == 0; count++, Thread.sleep(100)) {
        producer.send(new ProducerRecord<>("java", "" + count)).get();
        var values = new ArrayList<String>();
        while (values.isEmpty()) consumer.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
        if (!values.equals(List.of("" + count))) throw new AssertionError(count + ": " + values);
        if (count == 0) System.out.println("flowing");
      }
      var renewals = producer.metrics().values().stream()
          .filter(metric -> metric.metricName().name().equals("successful-reauthentication-total"))
          .mapToDouble(metric -> (double) metric.metricValue()).sum();
      System.out.println(renewals >= 2 ? "all arrived" : "only " + renewals + " renewals");
    }
  }
}
