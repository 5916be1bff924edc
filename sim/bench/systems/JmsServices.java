import jakarta.jms.*;
import java.io.*;
import java.util.*;
import java.util.concurrent.*;
import org.apache.activemq.ActiveMQConnectionFactory;

/** The JMS services of everyday/java.ts, with the client's default settings. */
public class JmsServices {
  public static void main(String[] none) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    var threads = Executors.newCachedThreadPool();
    var senders = new HashMap<String, Sender>();
    for (String line; (line = input.readLine()) != null; ) {
      var words = line.split(" ", 3);
      if (words[0].equals("open")) {
        senders.put(words[1], open(words[1], words[2].split(" ")));
        System.out.println("done " + words[1]);
        continue;
      }
      var sender = senders.get(words[1]);
      threads.execute(() -> orExit(() -> {
        sender.producer.send(sender.session.createTextMessage(words[2]));
        return "done " + words[1];
      }));
    }
    System.exit(0);
  }

  record Sender(Session session, MessageProducer producer) {}

  static Sender open(String name, String[] ports) throws JMSException {
    var sender = sessionAt(ports[0]);
    var worker = sessionAt(ports[1]);
    worker.createConsumer(worker.createQueue(name))
        .setMessageListener(message -> orExit(() -> "got " + name + " " + ((TextMessage) message).getText()));
    return new Sender(sender, sender.createProducer(sender.createQueue(name)));
  }

  static Session sessionAt(String port) throws JMSException {
    var connection = new ActiveMQConnectionFactory("tcp://127.0.0.1:" + port).createConnection();
    connection.start();
    return connection.createSession(false, Session.AUTO_ACKNOWLEDGE);
  }

  static void orExit(Callable<String> report) {
    try {
      System.out.println(report.call());
    } catch (Exception error) {
      error.printStackTrace();
      System.exit(1);
    }
  }
}
