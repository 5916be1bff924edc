import jakarta.jms.*;
import java.nio.file.*;
import java.util.*;
import org.apache.activemq.ActiveMQConnectionFactory;

/**
 * The JMS clients of one host in `activemq-hosts.test.ts`. They send to a queue, move its messages to a second queue in
 * transactions, and receive them there. Arguments: HOST PHASES ADDRESS...
 */
public class JmsHost {
  interface Step { void run() throws Exception; }

  static void repeat(Step step) {
    new Thread(() -> {
      while (true)
        try {
          step.run();
        } catch (Exception error) {
          System.err.println(error);
        }
    }).start();
  }

  static void print(String type, String id) {
    System.out.println("{\"type\":\"" + type + "\",\"lane\":\"jms\",\"id\":\"" + id + "\"}");
  }

  public static void main(String[] args) throws Exception {
    // The certificate does not name the addresses of the hosts.
    var urls = Arrays.stream(args).skip(2).map(each -> "ssl://" + each + ":61616?socket.verifyHostName=false").toList();
    var url = "failover:(" + String.join(",", urls) + ")?randomize=false&maxReconnectDelay=500";
    var connection = new ActiveMQConnectionFactory("shop", "password of shop", url).createConnection();
    connection.start();
    var sending = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
    var moving = connection.createSession(true, Session.SESSION_TRANSACTED);
    var receiving = connection.createSession(false, Session.CLIENT_ACKNOWLEDGE);
    var producer = sending.createProducer(sending.createQueue("in"));
    var input = moving.createConsumer(moving.createQueue("in"));
    var output = moving.createProducer(moving.createQueue("out"));
    var results = receiving.createConsumer(receiving.createQueue("out"));
    print("ready", "");
    int[] next = {0};
    repeat(() -> {
      Thread.sleep(50);
      if (!Files.exists(Path.of(args[1], "send")) || Files.exists(Path.of(args[1], "drain"))) return;
      var id = args[0] + "-" + next[0]++;
      producer.send(sending.createTextMessage(id));
      print("accepted", id);
    });
    repeat(() -> {
      var message = (TextMessage) input.receive();
      try {
        output.send(moving.createTextMessage(message.getText()));
      } catch (JMSException error) {
        // After a failover, every send fails until the transaction is rolled back.
        moving.rollback();
        throw error;
      }
      moving.commit();
    });
    var watching = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
    var deadLetters = watching.createConsumer(watching.createQueue("ActiveMQ.DLQ"));
    repeat(() -> print("dead", ((TextMessage) deadLetters.receive()).getText()));
    repeat(() -> {
      var message = (TextMessage) results.receive();
      print("received", message.getText());
      message.acknowledge();
    });
  }
}
