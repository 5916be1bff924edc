import jakarta.jms.*;
import org.apache.activemq.ActiveMQConnectionFactory;

/** Sends through the first peer, and receives through the others. The arguments are a token and three URLs. */
public class Login {
  public static void main(String[] args) throws Exception {
    for (int at = 1; at <= 3; at++)
      try (var connection = new ActiveMQConnectionFactory("any", args[0], args[at]).createConnection()) {
        connection.start();
        var session = connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
        var queue = session.createQueue("jms-" + Math.min(at, 2));
        if (at > 1) {
          var consumer = session.createConsumer(session.createQueue("jms-" + (at - 1)));
          System.out.println(((TextMessage) consumer.receive(60_000)).getText());
        }
        if (at < 3) session.createProducer(queue).send(session.createTextMessage("from peer " + at));
      }
  }
}
